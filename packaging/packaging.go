// Package packaging holds the files of this folder that caddylock writes itself. It is exported only
// for caddylock, and its API may change.
package packaging

import _ "embed" // for the files

// PrometheusAlerts is the file of alert rules.
//
//go:embed prometheus-alerts.yml
var PrometheusAlerts string
