#!/bin/sh
# Renders the chart as a manifest for users without Helm. HELM names the program.
#
#	packaging/helm/plain-manifest.sh >packaging/kubernetes.yaml
set -eu

# The settings for the oldest Kubernetes suit the newer ones too.
manifest=$("${HELM:-helm}" template caddylock "$(dirname "$0")/caddylock" --skip-tests \
	--namespace any-namespace --kube-version 1.27.0 --values - <<-END
		image: {repository: registry.example.com/caddylock, tag: "1"}
		secret: {existingSecret: caddylock}
		resources: {requests: {cpu: 500m, memory: 256Mi}, limits: {memory: 1Gi}}
		antiAffinity: {required: false}
		metrics: {enabled: false}
		networkPolicy: {enabled: false}
	END
)

cat <<-END
	# A cluster of three lock servers. Give clients every server, with your namespace for NAMESPACE:
	#   LOCK_ADDR=caddylock-0.caddylock-nodes.NAMESPACE.svc:7301,caddylock-1.caddylock-nodes.NAMESPACE.svc:7301,caddylock-2.caddylock-nodes.NAMESPACE.svc:7301
	# The Service caddylock:7301 works too, but its clients notice a failover later.
	# docs/operate/kubernetes.md says what to change in your copy before you apply it.
	# packaging/helm/plain-manifest.sh generates this file from the chart.
END

printf '%s\n' "$manifest" | awk '
	NR == 1 || /^# Source: / || /^$/ { next }

	# Running clusters select their pods by this one label, and Kubernetes cannot change a selector.
	{ sub("app.kubernetes.io/name:", "app:") }
	/app.kubernetes.io\/|helm.sh\/|caddylock\/transport|# A selector is immutable/ { next }

	# The file suits every namespace, because the pods look theirs up.
	/^  namespace: / { next }
	/- name: POD_NAME/ {
		print "            - name: NAMESPACE"
		print "              valueFrom:"
		print "                fieldRef:"
		print "                  fieldPath: metadata.namespace"
	}
	/ value: / { gsub("any-namespace", "$(NAMESPACE)") }
	{ gsub("any-namespace", "{env.NAMESPACE}"); print }
'
