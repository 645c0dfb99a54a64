# The load that Rollcall's own clients make. Half of the people have the page open, and the others an app that watches 50.
# Nobody looks at four of five devices. That share is an assumption: set clients.quiet to what holds for your people.
name: office
about: 5,000 people with pages and apps over TLS change twelve times an hour; four of five are assumed not to look
duration: 60s
settle: 20s
population:
  users: 5000
  team: 25
  contacts: {median: 50, sigma: 0, most: 50}
  pages: 0.5
  mobile: 0.2
clients: {json: 0.8, pings: true, quiet: 0.8, tls: true, unstored_lists: true}
target: {default_limits: true}
connect: {over: 40s}
activity: {kind: rate, rate: 16.7, input_every: 4m}
objectives:
  - lost == 0
  - reordered == 0
  - duplicated == 0
  - denied == 0
  - disconnected == 0
  - false_offline == 0
  - unanswered == 0
  - unsent == 0
  - ready.p99 <= 10s
  - bystanders.p99 <= 200ms
  # A page gets changes at most once a second.
  - received.p99 <= 2s
  # A quiet device gets them with its heartbeat, every 25 s.
  - held.max <= 27s
