# A large installation at work: most people are stored, some are there, and each of those watches a hundred.
# All but some of them are virtual endpoints of a gateway that joins the cluster.
# On two CPUs the logins take most of the time. Smaller: --scale 0.1
name: million
about: 1,000,000 people are stored, 200,000 of them are there and watch 20,000,000 others
duration: 60s
settle: 60s
population:
  users: 200_000
  stored: 1_000_000
  virtual: 0.99
  tenants: 20
  foreign: 0.02
  team: 8
  contacts: {median: 83, sigma: 0.6, most: 400}
  hot: {users: 5, watchers: 20_000}
# Where the CPUs do not bear this pace, people wait outside and not in the queues of those who are there.
connect: {over: 12m, in_flight: 64}
# People use their desktops. Otherwise all would fade to idle and to away at the pace of the logins.
activity: {kind: rate, rate: 200, pause: 3s, input_every: 4m}
objectives:
  - lost == 0
  - reordered == 0
  - duplicated == 0
  - denied == 0
  - unanswered == 0
  - unsent == 0
  - acked.p99 <= 200ms
  - received.p99 <= 500ms
  - server.memory <= 6GiB
