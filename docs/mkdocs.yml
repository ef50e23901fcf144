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
  - Overview: overview.md
  - Contents: index.md
  - Start here:
      - Quick start: getting-started.md
      - How it works: how-it-works.md
  - Guide:
      - Cache-aside and stampedes: guide/cache-aside.md
      - Capacity and expiry: guide/capacity-and-expiry.md
      - Invalidation and tags: guide/invalidation.md
      - Sessions: guide/sessions.md
      - Locks and rate limits: guide/locks-and-rate-limits.md
      - Serialization: guide/serialization.md
      - Regions: guide/regions.md
      - Boost.Asio and Beast: guide/asio.md
      - Testing: guide/testing.md
      - Size a cluster with the simulator: guide/simulator.md
  - Integrations:
      - C++: integrations/cpp.md
      - C: integrations/c.md
      - Python: integrations/python.md
      - Python's decorator: integrations/python-decorator.md
      - Python's frameworks: integrations/python-frameworks.md
      - Redis clients: integrations/redis-clients.md
      - Redis libraries and frameworks: integrations/redis-frameworks.md
      - Applications: integrations/applications.md
      - A service in two regions: integrations/service.md
  - Operations:
      - Topology: operations/topology.md
      - Deployment: operations/deployment.md
      - Kubernetes: operations/kubernetes.md
      - Sizing: operations/sizing.md
      - Security: operations/security.md
      - Monitoring: operations/monitoring.md
      - Diagnostics: operations/diagnostics.md
      - When something fails: operations/failures.md
      - Restarts and upgrades: operations/upgrades.md
  - Reference:
      - Options: reference/options.md
      - Calls in a cluster: reference/calls.md
      - Lagging databases and missed erases: reference/lagging-databases.md
      - Server commands: reference/commands.md
      - Server settings: reference/server-settings.md
      - The server in detail: reference/server-details.md
      - Python in detail: reference/python-details.md
      - Statistics: reference/statistics.md
      - Guarantees: reference/guarantees.md
      - Limits: reference/limits.md
      - Benchmarks: reference/benchmarks.md
      - Comparison: reference/comparison.md
      - API reference: api/index.html
      - Changelog: changelog.md
  - Benchmarks in detail:
      - Running the benchmarks: tests/bench/README.md
      - Calls in one process: tests/bench/local.md
      - Clusters: tests/bench/cluster.md
      - Servers and followers: tests/bench/server.md
      - Lagging databases: tests/bench/databases.md
      - Hit ratios: tests/bench/hit-ratios.md
  - Internals:
      - Contributing: internals/contributing.md
      - The swarm and the fuzzers: internals/swarm-and-fuzzers.md
      - Architecture: internals/architecture.md
      - Behind the calls: internals/mechanisms.md
      - Protocol: internals/protocol.md
      - Inside a snapshot: internals/snapshots.md
      - Inside the server: internals/server.md
      - Inside the Python package: internals/python.md
      - Instructions and messages: tests/bench/counts.md
      - Tests of faults: tests/fault-tests.md
      - Threat model: threats.md
