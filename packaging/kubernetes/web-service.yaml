# The web service of demo/examples in one region: three members in three zones, which find each other by a headless
# service, and a Deployment of followers. Scale the followers: they hold only what they read, and can come and go without
# losing entries.
#
#   docker build -f packaging/kubernetes/Dockerfile -t registry.example/web-service:1 .
#   kubectl create secret generic web-service --from-literal=secret="$(openssl rand -base64 32)"
#   kubectl apply -f packaging/kubernetes/web-service.yaml
#
# For another region: another name than eu-west, the same secret, and one more seed, an address in this region that its
# pods can reach. That seed may be a load balancer, but pods of both regions have to reach each other at port 7400.
#
# Each member keeps a snapshot of its cache on a volume of its own, so a restarted pod is warm. A Deployment works too, without
# that volume and GEOLRU_SNAPSHOT_DIR: its pods start empty and get their entries from the others.
apiVersion: v1
kind: Service
metadata:
  name: web-service-cache
spec:
  clusterIP: None  # the name leads to all members
  publishNotReadyAddresses: true  # pods find each other before they are ready
  selector:
    app: web-service
  ports:
    - name: geolru
      port: 7400
---
apiVersion: v1
kind: Service
metadata:
  name: web-service
spec:
  selector:
    serves: web-service  # members and followers
  ports:
    - name: http
      port: 80
      targetPort: http
---
# Stands for a database server. Pods in all zones share SQLite's file, so the volume needs working file locks.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: web-service-database
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: web-service
spec:
  replicas: 3
  serviceName: web-service-cache
  podManagementPolicy: Parallel  # after a full stop, the snapshots are served only once all pods are back
  selector:
    matchLabels:
      app: web-service
  template:
    metadata:
      labels:
        app: web-service
        serves: web-service
    spec:
      terminationGracePeriodSeconds: 30  # the node leaves the cluster, and then writes its snapshot
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch  # keeps the snapshot's permissions
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app: web-service
      containers:
        - name: web-service
          image: registry.example/web-service:1
          # Port, database, region, seeds.
          args: ["8080", /data/users.db, eu-west, "web-service-cache:7400"]
          env:
            - name: GEOLRU_SECRET
              valueFrom:
                secretKeyRef:
                  name: web-service
                  key: secret
            - name: GEOLRU_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The address that other pods dial. The name outlives the pod's IP address, so a restarted pod replaces its
            # predecessor at once. Pods of a Deployment, or with peers in another Kubernetes cluster, use status.podIP.
            - name: GEOLRU_ADVERTISE
              value: "$(GEOLRU_NAME).web-service-cache:7400"
            # A folder inside the volume, which the cache creates and only its user can read.
            - name: GEOLRU_SNAPSHOT_DIR
              value: /cache/snapshot
            - name: GEOLRU_CAPACITY_BYTES
              value: 128MiB
            # Since 1.35, Kubernetes copies this label from the node to the pod. docs/deployment.md covers older versions.
            - name: GEOLRU_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: GEOLRU_COPIES
              value: "2"
            - name: GEOLRU_SERVE_FOLLOWERS
              value: "true"
          ports:
            - name: http
              containerPort: 8080
            - name: geolru
              containerPort: 7400
          # Ready: the cache has its keys, or found no peer, and the database answers. A cut does not end readiness.
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            periodSeconds: 5
          # Alive: the process takes connections. Neither the database nor other regions are cured by a restart.
          livenessProbe:
            tcpSocket:
              port: http
          resources:
            requests:
              cpu: 100m
              memory: 426Mi
            limits:
              # 154 MiB for a cache of 128 MiB, 64 MiB of unsent bytes, the reserve of 64 MiB, 42 MiB to track the keys
              # of followers, and 100 MiB for the rest of the program. Slow followers can take 512 MiB more.
              memory: 938Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: database
              mountPath: /data
            - name: cache
              mountPath: /cache
      volumes:
        - name: database
          persistentVolumeClaim:
            claimName: web-service-database
  volumeClaimTemplates:
    - metadata:
        name: cache
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi  # at least twice GEOLRU_CAPACITY_BYTES
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web-service-follower
spec:
  replicas: 6
  selector:
    matchLabels:
      app: web-service-follower
  template:
    metadata:
      labels:
        app: web-service-follower
        serves: web-service
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        fsGroup: 65534
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: web-service-follower
      containers:
        - name: web-service
          image: registry.example/web-service:1
          # Port, database, region, seeds.
          args: ["8080", /data/users.db, eu-west, "web-service-cache:7400"]
          env:
            - name: GEOLRU_SECRET
              valueFrom:
                secretKeyRef:
                  name: web-service
                  key: secret
            - name: GEOLRU_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: GEOLRU_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: GEOLRU_FOLLOW
              value: "true"
            - name: GEOLRU_FOLLOWER_BYTES
              value: 16MiB
          ports:
            - name: http
              containerPort: 8080
          # /ready fails while a follower has no member, so it would take all pods out of service at once. Such a
          # follower still answers from the database.
          readinessProbe:
            tcpSocket:
              port: http
            periodSeconds: 5
          livenessProbe:
            tcpSocket:
              port: http
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            limits:
              # 20 MiB for the cache, 128 MiB of calls that wait for a slow member, 80 MiB for the list of writes while
              # there is no member, and 100 MiB for the rest of the program.
              memory: 328Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: database
              mountPath: /data
      volumes:
        - name: database
          persistentVolumeClaim:
            claimName: web-service-database
