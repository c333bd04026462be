# Turns off every optional part of the chart.
replicas: 1
persistence: {enabled: false}
metrics: {enabled: false}
networkPolicy: {enabled: false}
antiAffinity: {required: false}
