{{/* Starts a line and indents a text with tabs. Takes a list of the depth and the text. */}}
{{- define "caddylock.indent" }}
{{ regexReplaceAll "(?m)^(.)" (trim (last .)) (print (repeat (first .) "\t") "${1}") }}
{{- end }}

{{/* The journal's mode, or nothing. YAML reads an unquoted on or off as a boolean. */}}
{{- define "caddylock.journal" }}
{{- if kindIs "bool" .Values.journal }}{{ ternary "on" "off" .Values.journal }}{{ else }}{{ .Values.journal | default "" }}{{ end }}
{{- end }}

{{- define "caddylock.caddyfile" -}}
{{ $tls := .Values.tls -}}
{
	admin unix//run/caddylock/admin.sock
	persist_config off
	auto_https off
	{{- with .Values.config.global }}{{ include "caddylock.indent" (list 1 .) }}{{ end }}
	lock {
		advertise {env.POD_NAME}.{{ include "caddylock.domain" . }}:7301
		import /etc/caddylock/live/peers
		secret{{ range .Values.secret.keys }} {file./etc/caddylock/secret/{{ . }}}{{ end }}
		{{- if $tls.enabled }}
		certificate /etc/caddylock/tls/tls.crt /etc/caddylock/tls/tls.key
		peer_tls {
			trust_pool file /etc/caddylock/tls/ca.crt
			{{- if ne $tls.clientAuth "none" }}
			client_auth /etc/caddylock/tls/tls.crt /etc/caddylock/tls/tls.key
			{{- end }}
		}
		{{- else }}
		insecure_peers
		{{- end }}
		failback_delay {{ .Values.config.failbackDelay }}
		{{- with .Values.replication }}
		replication {{ . }}
		{{- end }}
		{{- with include "caddylock.journal" . }}
		journal {{ . }}
		{{- end }}
		{{- with .Values.config.lock }}{{ include "caddylock.indent" (list 2 .) }}{{ end }}
		{{- with .Values.config.access }}
		access {
			{{- include "caddylock.indent" (list 3 .) }}
		}
		{{- end }}
	}
	layer4 {
		:7301 {
			route {
				{{- if $tls.enabled }}
				lock_guard
				tls {
					connection_policy {
						default_sni {{ include "caddylock.host" . }}
						fallback_sni {{ include "caddylock.host" . }}
						{{- if ne $tls.clientAuth "none" }}
						client_auth {
							mode {{ $tls.clientAuth }}
							trust_pool file /etc/caddylock/tls/ca.crt
						}
						{{- end }}
					}
				}
				{{- end }}
				lock
			}
		}
	}
}
{{- if .Values.metrics.enabled }}

http://:{{ .Values.metrics.port }} {
	metrics /metrics
}
{{- end }}
{{- with .Values.config.sites }}

{{ trim . }}
{{- end }}
{{- end }}
