# How much do the nodes bear? The rate rises by a quarter every ten seconds until an objective breaks.
# Where none does, take more people: --scale 2
name: limit
about: 9,000 people publish ever more often, from 100 a second, until an objective breaks
duration: 160s
population:
  users: 9000
  tenants: 2
  team: 8
  contacts: {median: 40, sigma: 0.6, most: 200}
connect: {over: 30s}
activity: {kind: ramp, rate: 100, factor: 1.25, step: 10s, pause: 3s}
objectives:
  - lost == 0
  - reordered == 0
  - denied == 0
  - unanswered == 0
  - unsent == 0
  - acked.p99 <= 250ms
  - received.p99 <= 500ms
