# The site of the documentation. docs/build copies the pages beside it, with README.md as the first one.
site_name: geolru
site_description: A C++20 library – a geo-distributed LRU cache with expiration
docs_dir: pages
site_dir: site
use_directory_urls: false
theme:
  name: material
  font: false  # the system's own: nothing is loaded from elsewhere
  features: [navigation.sections, navigation.top]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: indigo
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: indigo
markdown_extensions:
  - tables
  - pymdownx.superfences
  - pymdownx.highlight
  - toc:
      permalink: true
plugins: [search]
nav:
  - Overview: index.md
  - Use it:
      - Getting started: getting-started.md
      - Guide: guide.md
      - Sessions and counters: atomic.md
      - Followers: followers.md
      - Python: python.md
      - Python's decorator: python-decorator.md
      - C: c.md
      - Redis clients: server.md
      - Invalidation: invalidation.md
      - Configuration: configuration.md
      - Guarantees: guarantees.md
  - Run it:
      - Deployment: deployment.md
      - Warm restarts: snapshots.md
      - Operations: operations.md
      - Security: security.md
      - Threat model: threats.md
  - Evaluate it:
      - Benchmarks: benchmarks.md
      - Comparison: comparison.md
  - Change it:
      - Architecture: architecture.md
      - Protocol: protocol.md
      - Contributing: contributing.md
  - Changelog: changelog.md
  - API reference: api/index.html
