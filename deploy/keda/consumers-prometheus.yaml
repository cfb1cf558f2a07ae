# Scales the consumers of a queue by the messages that they may receive, with KEDA (https://keda.sh) and Prometheus.
# Unlike consumers.yaml, it adds no consumers for a backlog that the queue's pause or a limit holds back.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: order-consumers
spec:
  scaleTargetRef:
    name: order-consumers
  minReplicaCount: 0
  maxReplicaCount: 20
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        # The messages that consumers hold, plus the visible ones. The latter count as none during a pause. At a limit
        # they count as one, which keeps a consumer running.
        # If installations share this Prometheus, add trunkline_installation to every selector.
        query: |
          max(trunkline_queue_messages{queue="orders", state="in_flight"})
            - max(trunkline_queue_retrying_messages{queue="orders"})
            + (
              max(trunkline_queue_paused_timestamp_seconds{queue="orders"}) * 0
                or max(max_over_time(trunkline_queue_limited{queue="orders"}[5m])) > 0
                or max(trunkline_queue_messages{queue="orders", state="visible"})
            )
        # Set this a little below the number of messages that one consumer handles at once, here 10. Then consumers
        # are added whenever all are busy, even while a limit holds back some groups.
        threshold: "8"
        # Missing metrics must not look like an empty queue.
        ignoreNullValues: "false"
