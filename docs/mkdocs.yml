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
      - Ten words: how-it-works.md
      - Cache a database: guide/invalidation.md
      - Sessions, locks and counters: guide/sessions.md
      - Members or followers: operations/topology.md
      - Go to production: operations/deployment.md
      - Operate and upgrade: operations/upgrades.md
      - When something fails: operations/failures.md
  - Libraries:
      - C++: integrations/cpp.md
      - A service in two regions: integrations/service.md
      - C: integrations/c.md
      - Python: integrations/python.md
      - Python's decorator: integrations/python-decorator.md
      - API reference: api/index.html
  - Redis clients:
      - The server: integrations/redis-clients.md
      - Commands: reference/commands.md
      - Settings: reference/server-settings.md
      - Clients and frameworks: integrations/redis-frameworks.md
      - Applications: integrations/applications.md
  - Reference:
      - Regions: guide/regions.md
      - Configuration: reference/options.md
      - Guarantees: reference/guarantees.md
      - Limits: reference/limits.md
      - Security: operations/security.md
      - Statistics: reference/statistics.md
      - Diagnostics: operations/diagnostics.md
      - Benchmarks: reference/benchmarks.md
      - Comparison: reference/comparison.md
      - Changelog: changelog.md
  - Internals:
      - Architecture: internals/architecture.md
      - Behind the calls: internals/mechanisms.md
      - Protocol: internals/protocol.md
      - Inside a snapshot: internals/snapshots.md
      - Inside the server: internals/server.md
      - Inside the Python package: internals/python.md
      - Threat model: threats.md
      - Contributing: internals/contributing.md
