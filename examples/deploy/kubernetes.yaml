# Runs house.lua on three nodes. doc/operations/deploys.md explains how to build the image and create the Secret "house".
apiVersion: v1
kind: Service
metadata:
  name: house
spec:
  # A headless Service: the name "house" resolves to the addresses of all pods, even before they are ready.
  # The pods have to join each other in order to become ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: house }
  ports:
    - { name: cluster, port: 7000 }
    - { name: status, port: 7070 }
---
apiVersion: v1
kind: Service
metadata:
  name: house-http
spec:
  # For clients and your Ingress: the gateways of the pods that are ready.
  selector: { app: house }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: apps/v1
# Each node keeps its name and its storage.
kind: StatefulSet
metadata:
  name: house
spec:
  serviceName: house
  # The same number as --cluster-size.
  replicas: 3
  # A single pod has no quorum and never becomes ready, so the pods must not wait for each other to start.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: house }
  template:
    metadata:
      labels: { app: house }
    spec:
      # Longer than preStop (5 s), the gateway (11 s), dsup_shutdown_timeout (60 s) and shutdown_timeout (5 s).
      # The default of 30 s is too short.
      terminationGracePeriodSeconds: 90
      securityContext: { runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000 }
      # Spread the pods over machines, so that the loss of one machine leaves a majority.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: house }
      containers:
        - name: house
          image: house:1 # replace with your image
          command:
            - phub
            - serve
            - /srv/house/house.lua
            - --name
            - house@$(POD_NAME)
            - --listen
            - $(POD_IP):7000
            - --join
            - house:7000
            - --cluster-size=3
            # On all addresses, because `kubectl port-forward` dials the pod's loopback address.
            - --http
            - 0.0.0.0:8080
            - --status
            - 0.0.0.0:7070
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            # The two copies of a state are on different machines, also with several pods on each.
            - name: PHUB_ZONE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: PHUB_COOKIE
              valueFrom: { secretKeyRef: { name: house, key: cookie } }
            - name: PHUB_STATUS_TOKEN
              valueFrom: { secretKeyRef: { name: house, key: status-token } }
            - name: PHUB_GATEWAY_SECRET
              valueFrom: { secretKeyRef: { name: house, key: gateway-secret } }
            # Lets you run `kubectl exec house-0 -- phub status`.
            - name: PHUB_NODE
              value: $(POD_IP):7000
            - name: PHUB_STORAGE
              value: /var/lib/house/actors
          ports:
            - { name: cluster, containerPort: 7000 }
            - { name: status, containerPort: 7070 }
            - { name: http, containerPort: 8080 }
          # Proxies still send new connections to a terminating pod for a moment, so it serves a little longer.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          # The probes need no token. A rolling update waits until each restarted node is ready, which includes that
          # its actors run. So the update stops at the first pod of a bad release.
          livenessProbe:
            httpGet: { path: /health, port: status }
          readinessProbe:
            httpGet: { path: /ready, port: status }
            periodSeconds: 2
          volumeMounts:
            - { name: state, mountPath: /var/lib/house }
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
---
apiVersion: policy/v1
# Maintenance must not evict so many pods that the quorum is lost.
kind: PodDisruptionBudget
metadata:
  name: house
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: house }
