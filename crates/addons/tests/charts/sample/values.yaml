replicas: 2
text: from the chart
# Selects a faulty template: fail, memory, time, output or nameless.
wrong: ""
random: false
namespace: false
