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
  - Manual:
      - Start: getting-started.md
      - Ten words: concepts.md
      - Cache a database: invalidation.md
      - Sessions, locks and counters: atomic.md
      - Members or followers: followers.md
      - Go to production: deployment.md
      - Operate and upgrade: operations.md
      - When something fails: failures.md
  - Libraries:
      - C++: guide.md
      - A service in two regions: service.md
      - C: c.md
      - Python: python.md
      - Python's decorator: python-decorator.md
      - API reference: api/index.html
  - Redis clients:
      - The server: server.md
      - Commands: server-commands.md
      - Settings: server-settings.md
      - Clients and frameworks: server-frameworks.md
      - Applications: applications.md
  - Reference:
      - Regions: regions.md
      - Configuration: configuration.md
      - Guarantees: guarantees.md
      - Limits: limits.md
      - Security: security.md
      - Statistics: statistics.md
      - Diagnostics: diagnostics.md
      - Benchmarks: benchmarks.md
      - Comparison: comparison.md
      - Changelog: changelog.md
  - Internals:
      - Architecture: architecture.md
      - Behind the calls: mechanisms.md
      - Protocol: protocol.md
      - Inside a snapshot: snapshot-internals.md
      - Inside the server: server-internals.md
      - Inside the Python package: python-internals.md
      - Threat model: threats.md
      - Contributing: contributing.md
