# Runs a sweep as a Kubernetes Indexed Job. Each pod writes the results for its seeds to a shared volume.
#
#   kubectl create configmap shardlab-scenario --from-file=scenario.lab=static/scenarios/raft/raft-nemesis.lab
#   kubectl apply --filename deploy/job.yaml
#
# When the Job is complete, copy the files from the volume and join them: `shardlab merge part-*.jsonl`.
# Needs a volume claim `shardlab-parts` that many pods can write to (ReadWriteMany).
apiVersion: batch/v1
kind: Job
metadata:
  name: shardlab-sweep
spec:
  completionMode: Indexed
  # Must match SHARDLAB_PART_COUNT: Kubernetes passes each pod its index but not the total.
  completions: 20
  parallelism: 10
  # A pod that is evicted or killed is replaced by one with the same index, which runs the part again.
  backoffLimit: 60
  podFailurePolicy:
    rules:
      # Invalid input: retrying cannot help.
      - action: FailJob
        onExitCodes:
          containerName: sweep
          operator: In
          values: [2]
      # Disruptions such as node drains do not count toward backoffLimit.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: sweep
          image: shardlab
          imagePullPolicy: IfNotPresent
          env:
            - name: SHARDLAB_PART_COUNT
              value: "20"
            - name: SEEDS
              value: 1..100001
          # Exit code 1 reports a failing seed and does not fail the pod.
          command:
            - sh
            - -c
            - >-
              shardlab sweep /scenario/scenario.lab --seeds "$SEEDS" --json
              > "/parts/part-$JOB_COMPLETION_INDEX.jsonl"
              || { code=$?; test $code -eq 1 || exit $code; }
          resources:
            requests: { cpu: "2", memory: 2Gi }
          volumeMounts:
            - { name: scenario, mountPath: /scenario, readOnly: true }
            - { name: parts, mountPath: /parts }
      securityContext:
        runAsNonRoot: true
        # Makes the volume writable by the unprivileged user.
        fsGroup: 65534
      volumes:
        - name: scenario
          configMap: { name: shardlab-scenario }
        - name: parts
          persistentVolumeClaim: { claimName: shardlab-parts }
