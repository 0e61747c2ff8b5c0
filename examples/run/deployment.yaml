apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 3
  # regent refuses a new pod while an old pod has another command. So stop all old pods first.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: worker}
      containers:
        - name: worker
          image: registry.example/worker:1 # built from the Dockerfile
          env:
            - name: NATS_URL
              value: nats://nats:4222
            - name: REGENT_COOKIE
              valueFrom:
                secretKeyRef: {name: regent, key: cookie}
