# Three shifts around the clock. A ward is three teams that watch each other; most people carry a phone.
# The load is the morning: the night shift hands over, then the offices open.
name: hospital
about: 4,000 people in three shifts, from 05:30 to 08:30 with the handover at six
duration: 90s
population:
  users: 4000
  team: 8
  department: 3
  contacts: {median: 30, sigma: 0.5, most: 150}
  hot: {users: 4, watchers: 600} # the doctors on call
  mobile: 0.7
connect: {over: 10s}
activity:
  kind: day
  weekday: tue
  start: "05:30"
  speed: 120
  shifts:
    - {start: "06:00", end: "14:15", share: 0.3, spread: 20m, break: 30m, holiday: 0.1, meetings: 0.1, calls: 1.5, call_length: 2m, idle: 2}
    - {start: "14:00", end: "22:15", share: 0.25, spread: 20m, break: 30m, holiday: 0.1, meetings: 0.1, calls: 1.5, call_length: 2m, idle: 2}
    - {start: "22:00", end: "06:15", share: 0.2, spread: 20m, break: 45m, holiday: 0.1, meetings: 0, calls: 0.5, call_length: 2m, idle: 2}
    # Offices, full-time and part-time.
    - {start: "08:00", end: "16:30", share: 0.15, spread: 30m, break: 30m, holiday: 0.1, days: [mon, tue, wed, thu, fri]}
    - {start: "08:00", end: "12:00", share: 0.1, holiday: 0.1, days: [mon, tue, thu]}
objectives:
  - lost == 0
  - reordered == 0
  - denied == 0
  - unsent == 0
  - ready.p99 <= 2s
  - received.p99 <= 500ms
