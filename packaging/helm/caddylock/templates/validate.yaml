{{- /* Rejects the values that the schema cannot check or explain. It renders no object. */}}
{{- $name := include "caddylock.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) }}
  {{- fail (printf "%q cannot name a StatefulSet and its Service. Set fullnameOverride to at most 52 lower-case letters, digits and hyphens, beginning with a letter." $name) }}
{{- end }}
{{- if or (lt (int .Values.replicas) 1) (gt (int .Values.replicas) 16) }}
  {{- fail (printf "replicas is %v, but a cluster has 1 to 16 servers." .Values.replicas) }}
{{- end }}

{{- $journal := include "caddylock.journal" . }}
{{- $lock := toString .Values.config.lock }}
{{- range $option, $value := dict "replication" .Values.replication "journal" $journal }}
  {{- if and $value (regexMatch (printf "(?m)^\\s*%s\\s" $option) $lock) }}
    {{- fail (printf "config.lock contains %s, and so do the values. Remove it from config.lock." $option) }}
  {{- end }}
{{- end }}
{{- if or (eq (toString .Values.replication) "quorum") (regexMatch "(?m)^\\s*replication\\s+\"?quorum" $lock) }}
  {{- if lt (int .Values.replicas) 3 }}
    {{- fail (printf "replicas is %v, but a quorum needs at least 3 servers to outlive a failure. Raise replicas, or set replication=sync." .Values.replicas) }}
  {{- else if not .Values.persistence.enabled }}
    {{- fail "The servers of a quorum must remember their votes. Set persistence.enabled=true." }}
  {{- else if eq $journal "off" }}
    {{- fail "A quorum needs the journal. Remove the value journal." }}
  {{- end }}
{{- end }}

{{- with .Values.image }}
  {{- if regexMatch "[:@][^/]*$" .repository }}
    {{- fail (printf "image.repository is %q. Move its tag to image.tag, or its digest to image.digest." .repository) }}
  {{- else if not (or .tag .digest) }}
    {{- fail "The image has no version. Set image.tag or image.digest." }}
  {{- else if and .digest (not (regexMatch "^sha256:[0-9a-f]{64}$" .digest)) }}
    {{- fail (printf "image.digest is %q. Write sha256: and 64 hexadecimal digits." .digest) }}
  {{- end }}
{{- end }}

{{- if and (not .Values.secret.existingSecret) (ne (join " " .Values.secret.keys) "secret") }}
  {{- fail "secret.keys applies only to your own Secret. Name it in secret.existingSecret." }}
{{- end }}

{{- with .Values.tls }}
  {{- if and .enabled (not .existingSecret) }}
    {{- fail "TLS needs a certificate. Set tls.existingSecret to a Secret with tls.crt, tls.key and ca.crt." }}
  {{- else if and (not .enabled) (or .existingSecret (ne .clientAuth "none")) }}
    {{- fail "tls.existingSecret and tls.clientAuth have no effect without TLS. Set tls.enabled=true, or remove them." }}
  {{- end }}
{{- end }}
{{- $transport := include "caddylock.transport" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running := $set | dig "spec" "selector" "matchLabels" "caddylock/transport" $transport }}
{{- if ne $running $transport }}
  {{- fail (printf "A rolling update from %s to %s would leave two servers active, because old and new pods cannot connect. Stop them first with 'kubectl --namespace %s delete statefulset %s --cascade=foreground', which keeps their volumes." $running $transport .Release.Namespace $name) }}
{{- end }}

{{- /* An update begins with the last pod, and waits only for the pods that it has replaced. */}}
{{- if and (semverCompare "<1.37.0-0" .Capabilities.KubeVersion.Version) (not .Values.upgradeWhileDegraded) }}
  {{- $down := "" }}
  {{- range $i := until (min .Values.replicas ($set | dig "spec" "replicas" 0) | int) }}
    {{- $pod := print $name "-" $i }}
    {{- $ready := false }}
    {{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "conditions" list }}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
    {{- end }}
    {{- if not $ready }}
      {{- $down = $pod }}
    {{- else if $down }}
      {{- fail (printf "%s is not ready, and this Kubernetes would restart %s without waiting for it. Bring %s back first. If this upgrade is the repair, set upgradeWhileDegraded=true." $down $pod $down) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- range $key, $value := dict "config.failbackDelay" .Values.config.failbackDelay "metrics.podMonitor.interval" .Values.metrics.podMonitor.interval }}
  {{- if not (regexMatch "^([0-9]+(ms|s|m|h|d))+$" $value) }}
    {{- fail (printf "%s is %q. Write a duration such as 30s or 1m30s." $key $value) }}
  {{- end }}
{{- end }}
{{- range $option, $key := dict "advertise" "fullnameOverride" "peers" "replicas" "secret" "secret.existingSecret" "peer_tls" "tls" "insecure_peers" "tls" "failback_delay" "config.failbackDelay" "access" "config.access" }}
  {{- if regexMatch (printf "(?m)^\\s*%s(\\s|$)" $option) (toString $.Values.config.lock) }}
    {{- fail (printf "config.lock contains %s, which the chart writes itself. Use the value %s instead." $option $key) }}
  {{- end }}
{{- end }}
{{- if regexMatch "^\\s*access\\s" (toString .Values.config.access) }}
  {{- fail "config.access holds only the rules. Remove the 'access { }' around them." }}
{{- end }}
{{- if not (regexMatch "^[0-9]+(\\.[0-9]+)?[MGT]i?$" .Values.persistence.size) }}
  {{- fail (printf "persistence.size is %q. Write a size such as 500Mi or 1Gi." .Values.persistence.size) }}
{{- end }}

{{- with .Values.metrics }}
  {{- if eq (int .port) 7301 }}
    {{- fail (printf "metrics.port is %v, which the server uses itself. Choose another port." .port) }}
  {{- else if and .podMonitor.enabled (not .enabled) }}
    {{- fail "The PodMonitor has no port to scrape. Set metrics.enabled=true." }}
  {{- else if and .prometheusRule.enabled (not .podMonitor.enabled) }}
    {{- fail "The alerts select the job of the PodMonitor. Set metrics.podMonitor.enabled=true." }}
  {{- end }}
{{- end }}

{{- range $label := append (include "caddylock.serverLabels" . | fromYaml | keys) "caddylock/transport" }}
  {{- if hasKey (default dict $.Values.podLabels) $label }}
    {{- fail (printf "podLabels contains %s, by which the chart selects its pods. Use another label." $label) }}
  {{- end }}
{{- end }}
