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
  - Using geolru:
      - Getting started: getting-started.md
      - Guide: guide.md
      - A service in two regions: service.md
      - Invalidation: invalidation.md
      - Sessions and counters: atomic.md
      - Followers: followers.md
      - Python: python.md
      - Python's decorator: python-decorator.md
      - C: c.md
      - Redis clients: server.md
      - Rules for keys: key-rules.md
      - Applications: applications.md
      - Configuration: configuration.md
      - Guarantees: guarantees.md
  - Running geolru:
      - Deployment: deployment.md
      - Security: security.md
      - Warm restarts: snapshots.md
      - Operations: operations.md
      - Upgrades and rollbacks: upgrades.md
  - Internals:
      - Architecture: architecture.md
      - Behind the calls: mechanisms.md
      - Protocol: protocol.md
      - Inside a snapshot: snapshot-internals.md
      - Inside the server: server-internals.md
      - Inside the Python package: python-internals.md
      - Threat model: threats.md
      - Contributing: contributing.md
  - Reference:
      - Statistics: statistics.md
      - Diagnostics: diagnostics.md
      - Server commands: server-commands.md
      - Server settings: server-settings.md
      - Clients and frameworks: server-frameworks.md
      - API reference: api/index.html
      - Benchmarks: benchmarks.md
      - Comparison: comparison.md
      - Changelog: changelog.md
