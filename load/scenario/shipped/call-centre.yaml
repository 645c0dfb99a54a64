# Agents take one call after another, at three sites. The load's clock is UTC:
# the eastern site goes home while the western one begins.
name: call-centre
about: 1,500 agents in three time zones take nine calls an hour, from 12:20 to 13:20 UTC
duration: 120s
population:
  users: 1500
  team: 15
  department: 2
  contacts: {median: 32, sigma: 0.2, most: 80}
  hot: {users: 3, watchers: 500} # the supervisors on duty
  web: 0.2
connect: {over: 5s}
activity:
  kind: day
  start: "12:20"
  speed: 30
  shifts:
    - {start: "09:30", end: "18:30", zone: "UTC+5:30", share: 0.3, spread: 5m, break: 45m, holiday: 0.08, meetings: 0.05, calls: 9, call_length: 4m}
    - {start: "09:00", end: "17:30", zone: UTC+1, share: 0.3, spread: 5m, break: 30m, holiday: 0.08, meetings: 0.05, calls: 9, call_length: 4m}
    - {start: "08:00", end: "16:30", zone: UTC-5, share: 0.3, spread: 5m, break: 30m, holiday: 0.08, meetings: 0.05, calls: 9, call_length: 4m}
    # Part-time, for the afternoon's peak.
    - {start: "13:30", end: "17:30", zone: UTC+1, share: 0.1, spread: 5m, meetings: 0, calls: 9, call_length: 4m}
objectives:
  - lost == 0
  - reordered == 0
  - denied == 0
  - unsent == 0
  - ready.p99 <= 2s
  - received.p99 <= 500ms
