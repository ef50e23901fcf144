# Alert rules for the metrics of geolru::prometheus_text. List this file under `rule_files` in prometheus.yml.
# docs/operations/monitoring.md#problems explains each code of geolru_problem.
# docs/operations/monitoring.md#metrics-to-watch says what to do when a counter rises.
groups:
  - name: geolru
    rules:
      - alert: GeolruProblem
        expr: geolru_problem{code!~"catching_up|source_behind|reserve_low|stands_aside"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reports the problem {{ $labels.code }}"
          description: The cache keeps serving, but may miss writes of other nodes. Its health() and its log give the cause.

      - alert: GeolruStandsAside
        # A member that is short of CPU may return for a moment, and then fall behind again.
        expr: max_over_time(geolru_problem{code="stands_aside"}[2m]) == 1
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} keeps sending its callers to its neighbours"
          description: Its clock is wrong, or it is far behind. Check its time service, its CPU limit and its network.

      - alert: GeolruNotCaughtUp
        expr: geolru_caught_up == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has lacked writes of its peers for 10 minutes"
          description: Compare the write rate with the bandwidth of the node's links.

      - alert: GeolruRegionStale
        expr: geolru_staleness_seconds > 60
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind {{ or $labels.exported_region $labels.region }}"
          description: The node may serve values that the other region has changed or erased. Check the link between the regions.

      - alert: GeolruWritesLost
        expr: increase(geolru_audit_repairs_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "An audit repaired lost writes on {{ $labels.instance }}"
          description: This is a bug or faulty memory. Report it with the logs of both nodes.

      - alert: GeolruValuesDroppedByResync
        expr: increase(geolru_values_dropped_by_resync_total[15m]) > 0
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} dropped values in a resync"
          description: Expect more loads. Give the peer that the log names a larger reserve_bytes.

      - alert: GeolruReserveInUse
        expr: geolru_reserve_bytes > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} holds {{ $value | humanize1024 }}B of unacknowledged writes"
          description: A member or a region is absent or slow.

      - alert: GeolruNodeEmptied
        expr: increase(geolru_lives_from_nothing_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} emptied its cache"
          description: The node's clock ran ahead. Find out what moved it.

      - alert: GeolruFramesRejected
        expr: increase(geolru_rejected_frames_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} received bytes that break the protocol"
          description: Another program talks to the cache's port, or the network damages bytes.

      - alert: GeolruPeerTooSlow
        expr: increase(geolru_streams_lost_total[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A peer cannot keep up with the writes of {{ $labels.instance }}"
          description: Check the CPU and the link of that peer.

      - alert: GeolruLoadsTooSlow
        expr: increase(geolru_rights_timed_out_total[5m]) > 0
        for: 15m
        labels:
          severity: info
        annotations:
          summary: "Loaders of {{ $labels.instance }} or its neighbours take longer than load_wait"
          description: Several nodes then load the same key. Speed up the source, or raise load_wait.

      - alert: GeolruReserveLow
        expr: geolru_problem{code="reserve_low"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has used three quarters of its reserve for an absent peer"
          description: Once the reserve is full, that peer drops values when it returns. Repair the partition, or write fewer new keys.

      - alert: GeolruKeptKeysFilling
        expr: geolru_kept_percent > 80
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The kept keys of {{ $labels.instance }} fill {{ $value }} % of their room"
          description: Above 100 %, other keys evict them. Raise the capacity of every member, or shorten their TTLs.

      - alert: GeolruSourceBehind
        expr: geolru_problem{code="source_behind"} == 1
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "The loaders of {{ $labels.instance }} read a source that is more than 5 s behind"
          description: Their values may not be stored, which loads the source further. Check the replica and its heartbeat.

      - alert: GeolruLoadsFailing
        expr: rate(geolru_loads_failed_total[5m]) / rate(geolru_loads_total[5m]) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of the loads of {{ $labels.instance }} fail"
          description: Check the source behind the cache.

      - alert: GeolruEntriesDifferFromSource
        expr: increase(geolru_verify_mismatches_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} served entries that differed from their source"
          description: A writer misses its erases, or a loader's bytes vary. The node's log names a key.

      - alert: GeolruLinksUnstable
        expr: increase(geolru_links_lost_total[5m]) > 0 or increase(geolru_ingress_failovers_total[5m]) > 0
        for: 30m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} has kept losing links for 30 minutes"
          description: Unless nodes are restarting, the network is unstable.

      - alert: GeolruMemoryPinned
        expr: geolru_pinned_bytes / geolru_capacity_bytes > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Callers on {{ $labels.instance }} hold values worth {{ $value | humanizePercentage }} of the capacity"
          description: The program keeps Value objects for too long. Copy the bytes that it needs later.

      - alert: GeolruConfirmationsSkipped
        expr: increase(geolru_confirmations_skipped_total[2m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Confirmed writes of {{ $labels.instance }} keep leaving out a neighbour or a follower"
          description: That node may serve old values, such as ended sessions. Check whether it is frozen or short of CPU.

      - alert: GeolruAtomicCallsUnanswered
        expr: increase(geolru_atomic_calls_unanswered_total[2m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Atomic calls of {{ $labels.instance }} keep getting no answer"
          description: Locks and counters fail, or are decided alone. Check the members of the region and their links.

      - alert: GeolruServerRefusesClients
        expr: increase(geolru_server_connections_rejected_total[2m]) > 0 or increase(geolru_server_clients_over_limit_total[2m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} keeps turning clients away or dropping them"
          description: It has reached max_clients or a limit of its buffers. CLIENT LIST and the log name the clients.

      - alert: GeolruServerLoading
        expr: geolru_server_loading == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has served no keys for 2 minutes"
          description: The server is still joining its cluster. GEOLRU.HEALTH and the log give the cause.

      - alert: GeolruServersDown
        # Dead servers export nothing, and service discovery may drop their targets too.
        expr: count by (job) (max_over_time(geolru_server_clients[1d])) unless count by (job) (geolru_server_clients)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No server of the job {{ $labels.job }} answers"
          description: All servers are down, or Prometheus cannot reach them. If they were removed on purpose, this ends after a day.
