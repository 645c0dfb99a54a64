# Ten changes of one person within a second, unpaced. The watchers are virtual endpoints of one gateway.
# On two CPUs the logins take most of the time. Smaller: --scale 0.1
name: celebrity
about: three nodes, and one person with 100,000 watchers changes ten times in a second
duration: 1s
settle: 30s
population:
  users: 101_000
  virtual: 0.99
  team: 4
  contacts: {median: 3, sigma: 0, most: 3}
  hot: {users: 1, watchers: 99_990} # a user may have 100,000, and has a team
target: {nodes: 3}
connect: {over: 0s, in_flight: 256}
activity: {kind: rate, rate: 200, pause: 3s, hot_every: 100ms, input_every: 4m}
policy: {unlimited: true}
objectives:
  - lost == 0
  - reordered == 0
  - denied == 0
  - received.max <= 1s
  - bystanders.p99 <= 50ms
