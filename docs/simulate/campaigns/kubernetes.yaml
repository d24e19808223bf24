# A campaign of the simulator in 16 shards. Say which image has the command `klamm`, and which volume takes the results.
apiVersion: batch/v1
kind: Job
metadata:
  name: klamm-campaign
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 16
  # A shard that finds a violation ends with code 3: that is a result, and running it again would find the same.
  backoffLimitPerIndex: 3
  maxFailedIndexes: 16
  podFailurePolicy:
    rules:
      - action: FailIndex
        onExitCodes: { operator: In, values: [2, 3] }
      - action: Ignore
        onPodConditions: [{ type: DisruptionTarget }]
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: klamm
          image: klamm:latest
          env:
            - { name: SHARDS, value: "16" }
            - { name: SEEDS, value: "1000000" }
          command: ["/bin/sh", "-c"]
          args:
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              exec klamm sim campaign --seeds "$SEEDS" --shard "$shard/$SHARDS" --resume \
                --no-shrink --report "/results/shard-$shard"
          resources:
            requests: { cpu: "4", memory: 2Gi }
            limits: { cpu: "4", memory: 4Gi }
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: klamm-results }
