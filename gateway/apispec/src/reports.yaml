# Policies, explanations, and the answers of the admin routes.
components:
  schemas:
    Policy:
      type: object
      description: An answer has every field, except `background` while a node of 1.1.0 is a member. Durations are ISO 8601.
      properties:
        version: {$ref: "#/components/schemas/Version", description: "In a request it says that the policy was read, so that repeating an empty allow list that nobody chose changes nothing. It is no condition: use If-Match."}
        org: {type: string, description: The name in the URLs of endpoints.}
        federation: {type: string, x-extensible-enum: [open, allowList, blockList]}
        tenants: {type: array, items: {type: string}, description: The GUIDs on the allow list or block list.}
        privacyMode: {type: boolean, description: Hides the tenant's users from everyone outside.}
        lastSeen: {type: boolean, description: Others are shown when a user was last active.}
        optIn: {type: boolean, description: Only users who have agreed are shown.}
        mutualHiding: {type: boolean, description: A person who appears offline or has not agreed sees nobody else.}
        withoutDevice: {type: boolean, description: "Calls, meetings and focus time are shown for people without a connected device."}
        idleAfter: &string {type: string}
        awayAfter: *string
        grace: {type: string, description: How long a device that lost its connection still counts.}
        changeInterval: {type: string, description: The least time between two visible changes of one user.}
        history: {type: string, description: How far explanations and the change feed reach back.}
        background: {type: string, description: The longest time for which a device in the background is Away.}
        quotas: {$ref: "#/components/schemas/Quotas"}
    Quotas:
      type: object
      properties: {endpoints: &int {type: integer}, watchesPerEndpoint: *int, watchers: *int, coalesceAt: *int, devicePublishPerMinute: *int,
        devicePublishBurst: *int, userPublishPerMinute: *int, userPublishBurst: *int, tenantPublishPerUser: *int, targetsPerHour: *int,
        targetsPerDay: *int}
    EraseReport:
      type: object
      required: [user, found, warnings]
      properties:
        user: *string
        found: {type: boolean, description: Something was stored of the user.}
        warnings: &strings {type: array, items: *string}

    TenantLifeReport:
      type: object
      required: [tenant, suspended]
      properties:
        tenant: *string
        suspended: {type: boolean}
        erased: {type: integer, description: The number of users who were erased by the time of the answer.}
    UserTokensReport:
      type: object
      required: [user]
      properties:
        user: *string
        issuedBefore: {type: string, format: date-time, description: Tokens with an earlier iat are refused. It is missing if all are.}
        unknown: {type: boolean, description: "The user has never had a presence, so user or tenant may be misspelled."}

    PurgeReport:
      type: object
      required: [purged, missing]
      properties:
        purged: {type: array, items: *string, description: The names of the nodes whose disks no longer hold erased data.}
        missing: {type: array, items: {$ref: "#/components/schemas/MissingNode"}, description: The nodes whose disks may still hold it.}
        replaced: {type: array, items: *string, description: The names of the members whose places others have taken. Their disks are out of reach.}

    Explanation:
      type: object
      description: Its sentences are for people and may change.
      required: [summary, user, now, at, presence, rule, sources, history, node, stale, warnings]
      properties:
        summary: *string
        user: *string
        userName: *string
        now: &time {type: string, format: date-time}
        at: *time
        since: *time
        presence: &presence {$ref: "#/components/schemas/Presence"}
        rule: {type: string, x-extensible-enum: [noSession, preferred, call, focus, meeting, session, idle, notAgreed]}
        sources: {type: array, items: {$ref: "#/components/schemas/ExplainedSource"}}
        next: &change {$ref: "#/components/schemas/ExplainedChange"}
        viewer: {$ref: "#/components/schemas/ExplainedViewer"}
        if: *strings
        history: {$ref: "#/components/schemas/History"}
        node: *string
        stale: {type: boolean, description: The answer may be old. The warnings say why.}
        warnings: *strings
    ExplainedSource:
      type: object
      required: [key, kind, name, said, saidAt, outcome, reason]
      properties:
        key: *string
        kind: {type: string, x-extensible-enum: [device, app, preferred, note, calendar, call, location, plan]}
        name: *string
        said: *string
        saidAt: *time
        by: {type: string, description: The name of the API key with which the source was published.}
        until: *time
        lastActive: *time
        node: *string
        outcome: {type: string, x-extensible-enum: [won, lost, shown, upcoming, ended]}
        ending: &ending
          type: string
          description: Why a device is absent or went offline without signing out. Missing if the cause is not recorded.
          x-extensible-enum: [closed, dropped, silent, asleep, slow, refused, tokenExpired, tokenForbidden, revoked, deactivated, disconnected, nodeShutdown, nodeLost, nodePaused, moved]
        reason: *string
    ExplainedViewer:
      type: object
      required: [user, view, rule, reason, presence]
      properties:
        user: *string
        view: {type: string, x-extensible-enum: [Full, Hidden, Unknown]}
        rule: {type: string, x-extensible-enum: [self, sameTenant, federated, block, privacy, federation, viewerFederation, unknown]}
        reason: *string
        presence: *presence
    ExplainedChange:
      type: object
      required: [at, availability, activity, kind, cause]
      properties:
        at: *time
        availability: &availability {$ref: "#/components/schemas/Availability"}
        activity: &activity {$ref: "#/components/schemas/Activity"}
        kind: {type: string, x-extensible-enum: [publish, lost, fade, expiry, calendar, policy, block, erase, merge, start]}
        cause: *string
        ending: *ending
        node: *string
        gap: {type: boolean, description: Changes before this one are missing.}
    History: {type: object, required: [retention, entries], properties: {retention: *string, entries: {type: array, items: *change}}}

    ClusterReport:
      type: object
      required: [self, epoch, tableHash, members, shards, moves, copies, interest, peers]
      properties:
        cluster: {type: string, description: Missing if the node is alone.}
        self: {type: string, description: This node's id.}
        epoch: {type: integer, format: int64, description: Of the shard table. It rises and may differ between nodes.}
        identity: {type: string, description: Of the cluster. Absent until the node has founded or joined one.}
        tableHash: {type: string, description: Equal on nodes that assign shards alike.}
        members: &members {type: array, items: {$ref: "#/components/schemas/MemberReport"}}
        shards: {$ref: "#/components/schemas/ShardReport"}
        moves: {$ref: "#/components/schemas/MoveReport"}
        copies: {$ref: "#/components/schemas/CopyReport"}
        interest: {$ref: "#/components/schemas/InterestReport"}
        peers: {type: array, items: {$ref: "#/components/schemas/PeerReport"}}
        gossip: {$ref: "#/components/schemas/GossipReport"}
        user: {$ref: "#/components/schemas/UserReport"}
    MemberReport:
      type: object
      required: [id, name, version, gossipKeys, state, since, incarnation, zone, roles, leaving, slowDisk, protocol, addr, url, admitted, shards]
      properties:
        id: *string
        name: *string
        version: *string
        gossipKeys: {<<: *strings, description: Fingerprints. The first key encrypts.}
        state: {type: string, x-extensible-enum: [alive, suspect, dead, left]}
        since: *time
        incarnation: {type: integer, format: int64, description: "The start of its process, in unix milliseconds."}
        zone: *string
        roles: {type: array, items: {type: string, x-extensible-enum: [gateway, presence]}}
        leaving: &bool {type: boolean}
        slowDisk: {type: boolean, description: Other nodes serve its users because its disk is slow.}
        protocol: *int
        addr: {type: string, description: Its data port.}
        url: *string
        admitted: {type: boolean, description: It is in this node's shard table.}
        shards: {type: integer, description: The number of shards that it owns.}
    ShardReport:
      type: object
      required: [total, served, awaited, taking, held, yielding, settled, handles, activations, imbalance]
      properties:
        <<: {total: *int, served: *int, awaited: *int, taking: *int, held: *int, yielding: *int, activations: *int}
        settled: {type: boolean, description: No shard is being handed over or taken.}
        handles: {type: string, contentEncoding: base64, description: A bitmap of the shards that are served or held.}
        imbalance: {type: number, description: The largest share of shards divided by the average.}
    MoveReport:
      type: object
      required: [underWay, done, users, conflicts]
      properties: {underWay: *int, done: *int, users: *int, conflicts: *int}
    CopyReport:
      type: object
      required: [durability, unsettled, pulls, extra]
      properties: {durability: *int, unsettled: *int, pulls: *int, extra: *int}
    InterestReport:
      type: object
      required: [endpoints, publishers, registrations, digests, differences]
      properties: {endpoints: *int, publishers: *int, registrations: *int, digests: &long {type: integer, format: int64}, differences: *long}
    PeerReport:
      type: object
      required: [id, state, queued, queuedBytes, inFlight, sent, shed, coalesced, suspected, suspicions, lost]
      properties: {id: *string, state: *string, queued: *int, queuedBytes: *int, inFlight: *int, sent: *long, shed: *long, coalesced: *long,
        suspected: *bool, suspicions: *long, lost: *long}
    GossipReport:
      type: object
      required: [addr, seeds, lastJoin, joined, expect, health, notReady]
      properties:
        <<: {addr: *string, seeds: *strings, joined: *bool, expect: *int}
        lastJoin: {type: string, description: "Why the last attempt to join failed, or empty."}
        health: {type: integer, description: Above 0 if this node is late with its own work.}
        notReady: {type: string, description: "Why the node is not ready, or empty."}
    UserReport:
      type: object
      required: [id, shard, owner, replicas]
      properties: {id: *string, shard: *int, owner: *string, replicas: *strings}
    ForgetReport:
      type: object
      required: [forgotten, untold]
      properties: {forgotten: *members, untold: {<<: *members, description: Live members that were not reached.}}
    DrainStatus:
      type: object
      required: [shardsLeft, usersHandedOver, endpointsLeft, endpointsMoved, elapsedMs, done]
      properties: {shardsLeft: *int, usersHandedOver: *int, endpointsLeft: *int, endpointsMoved: *int, elapsedMs: *long, done: *bool,
        note: *string, error: *string}
    MissingNode:
      type: object
      description: A member whose part is not in the answer.
      required: [id, name, reason]
      properties: {id: *string, name: *string, reason: *string}

    HealthReport:
      type: object
      required: [verdict, reasons, time, self, expect, copies, nodes]
      properties:
        <<: {time: *time, cluster: *string, self: *string, expect: *int, lastBackup: *time}
        verdict: {type: string, x-extensible-enum: [well, degraded, down]}
        reasons: {type: array, items: {$ref: "#/components/schemas/HealthReason"}, description: The most severe first.}
        copies: {type: integer, description: The number of nodes that store each user now.}
        nodes: {type: array, items: {$ref: "#/components/schemas/HealthNode"}}
        revision: {type: string, description: "It changes with the directories, keys, policies and revocations."}
    HealthReason:
      type: object
      required: [check, level, text, advice]
      properties: {check: *string, level: {type: string, x-extensible-enum: [note, degraded, down]}, text: *string, advice: *string}
    HealthMember:
      type: object
      required: [id, name, version, state, since, started, stores, gateway, leaving]
      properties: &healthMember
        {id: *string, name: *string, version: *string, state: *string, since: *time, started: *time, stores: *bool, gateway: *bool, leaving: *bool,
         protocol: *int}
    HealthNode:
      type: object
      required: [id, name, version, state, since, started, stores, gateway, leaving, safeToDrain, drainRisks]
      properties:
        <<: *healthMember
        silent: {type: string, description: Why a live node has no figures.}
        figures: {$ref: "#/components/schemas/HealthFigures"}
        safeToDrain: *bool
        drainRisks: *strings
    HealthFigures:
      type: object
      description: What a node reports about itself. Publishes and deliveries are totals since it started.
      required: [time, draining, wantsToDrain, reloadRefused, secretsRefused, expect, minCopies, connections, publishes, deliveries, latency, table, unsettled,
        moving, keptForOthers, disk, clockAheadMs]
      properties:
        <<: {time: *time, admin: *string, notReady: *string, draining: *bool, wantsToDrain: *bool, reloadRefused: *bool, expect: *int,
          secretsRefused: *bool, minCopies: *int, connections: *int, publishes: *long, deliveries: *long, table: *string, unsettled: *int, moving: *int,
          keptForOthers: *int, clockAheadMs: *long, lastBackup: *time, remembersSince: *time}
        latency: {$ref: "#/components/schemas/HealthLatency"}
        tenants: {$ref: "#/components/schemas/HealthTenants"}
        settings: {$ref: "#/components/schemas/HealthSettings"}
        disk: {$ref: "#/components/schemas/HealthDisk"}
        certificates: {type: object, additionalProperties: *time, description: When each certificate expires.}
        issuers: {type: array, items: {$ref: "#/components/schemas/HealthIssuer"}}
        absent: {type: array, items: {$ref: "#/components/schemas/HealthMember"}, description: The members that this node misses.}
        notHandedOver: {type: array, items: *string, description: The ids of the absent members that left without handing their data over.}
        rows: {$ref: "#/components/schemas/HealthRows"}
        conditions: {type: array, items: {$ref: "#/components/schemas/HealthCondition"}}
    HealthSettings:
      type: object
      description: A checksum of each setting that should be the same on all nodes, by name.
      properties:
        tokens: {type: object, additionalProperties: *string}
        other: {type: object, additionalProperties: *string}
    HealthCondition:
      type: object
      description: The last result of an outside system, a budget or a store at one node.
      required: [check, level]
      properties:
        check: *string
        subject: {type: string, description: "Which of several, such as an issuer's URL."}
        level: {type: string, x-extensible-enum: [ok, warning, failing]}
        cause: *string
        remedy: *string
        noRestart: {type: boolean, description: The node might not start again.}
    HealthRows:
      type: object
      description: The state of a node's copy of the directory, keys and policies.
      properties:
        behind: {type: string, description: The id of a member that may have changes that the node lacks.}
        why: {type: string, description: Why the node could not fetch them.}
        unsaved: {type: boolean, description: Changes are in force that are not on the node's disk yet.}
    HealthTenants:
      type: object
      properties:
        defaultPolicy: {type: string, description: "A checksum of the node's default policy, if one was chosen."}
    HealthLatency:
      type: object
      description: The deliveries of about the last minute.
      required: [count, p50Ms, p95Ms, p99Ms]
      properties: {count: *long, p50Ms: {type: number}, p95Ms: {type: number}, p99Ms: {type: number}}
    HealthDisk: {type: object, required: [freeBytes, minFreeBytes, full, slow], properties: {freeBytes: *long, minFreeBytes: *long, full: *bool, slow: *bool}}
    HealthIssuer: {type: object, required: [url, keys], properties: {url: *string, keys: *int, error: *string}}

    SettingReport:
      type: object
      required: [name, value, source]
      properties: {name: *string, value: {description: Any JSON value.}, source: *string}
    ReloadReport: {type: object, required: [applied, needsRestart], properties: {applied: *strings, needsRestart: *strings}}
    TokenQuestion: {type: object, required: [token], properties: {token: *string}}
    TokenExplanation:
      type: object
      required: [accepted, findings]
      properties:
        accepted: *bool
        findings: {type: array, items: {$ref: "#/components/schemas/TokenFinding"}}
        proposals: {type: array, items: {$ref: "#/components/schemas/TokenProposal"}}
    TokenFinding: {type: object, required: [check, ok, text], properties: {check: *string, ok: *bool, text: *string}}
    TokenProposal:
      type: object
      description: A setting with which the token would be accepted.
      required: [flag, value, note]
      properties: {flag: *string, value: *string, replaces: *string, note: *string}
    TopReport:
      type: object
      required: [since, tables, nodes, missing]
      properties:
        since: *time
        tables: {type: object, additionalProperties: {$ref: "#/components/schemas/TopTable"}, description: "The keys are users, tenants, applications and addresses."}
        nodes: *int
        missing: &missing {type: array, items: {$ref: "#/components/schemas/MissingNode"}}
    TopTable:
      type: object
      required: [rows, error]
      properties:
        rows: {type: array, items: {$ref: "#/components/schemas/TopRow"}}
        error: {type: object, additionalProperties: *long, description: "For each measure, how much too low a count may be."}
    TopRow:
      type: object
      required: [id, counts]
      properties: {id: *string, name: *string, counts: {type: object, additionalProperties: *long}}
    DiagnosisReport:
      type: object
      required: [nodes, missing]
      properties: {nodes: {type: [array, "null"], items: {$ref: "#/components/schemas/Diagnosis"}}, missing: *missing}
    Diagnosis:
      type: object
      required: [id, name, program, time, settings, cluster, metrics, log, profiles, problems]
      properties:
        <<: {id: *string, name: *string, program: *string, time: *time, metrics: *string}
        settings: {type: [array, "null"], items: {$ref: "#/components/schemas/SettingReport"}}
        cluster: {$ref: "#/components/schemas/ClusterReport"}
        log: {type: [array, "null"], items: {type: object}}
        profiles: {type: object, additionalProperties: {type: string, contentEncoding: base64}}
        problems: {type: [array, "null"], items: *string}

    DeliveryStatus: {type: string, x-extensible-enum: [acknowledged, lagging, untold, unknown]}
    DeliveryReport:
      type: object
      required: [user, counts, devices, missing]
      properties:
        user: *string
        <<: &state {version: {$ref: "#/components/schemas/Version"}, at: *time, availability: *availability, activity: *activity}
        counts: {type: object, additionalProperties: *int, description: The number of devices with each DeliveryStatus.}
        devices: {type: array, items: {$ref: "#/components/schemas/DeviceDelivery"}}
        viewers: {type: integer, description: The number of devices that show the user in a group or a room.}
        views: {type: array, items: {$ref: "#/components/schemas/ViewReport"}, description: "One for each of them, up to the limit."}
        missing: *missing
        warnings: *strings
    DeviceDelivery:
      type: object
      required: [node, user, status, lagMs]
      properties:
        <<:
          - &device {node: *string, user: *string, name: *string, endpoint: *string, device: {$ref: "#/components/schemas/Device"}}
          - &progress {status: {$ref: "#/components/schemas/DeliveryStatus"}, why: *string, lagMs: *long}
    ViewReport:
      type: object
      description: It has the status that the device was last sent, or none if the user is outside its window and so only counted.
      required: [node, user]
      properties:
        <<: *device
        group: {type: string, description: "Its id, or * for everybody."}
        groupName: *string
        room: *string
        availability: *availability
        activity: *activity
    DevicesReport:
      type: object
      required: [user, devices, missing]
      properties: {user: *string, devices: {type: array, items: {$ref: "#/components/schemas/DeviceReport"}}, missing: *missing, warnings: *strings}
    DeviceReport:
      type: object
      required: [node, user, watching, queue, lagMs, watches]
      properties:
        <<:
          - *device
          - &queue
            watching: *int
            queue: {type: integer, description: The number of unacknowledged states.}
            lagMs: {<<: *long, description: The age of the oldest of them.}
        disconnected: *time
        watches: {type: array, items: {$ref: "#/components/schemas/WatchReport"}}
    WatchReport: {type: object, required: [user, status, lagMs], properties: {user: *string, <<: [*state, *progress]}}
    ConnectionKind: {type: string, x-extensible-enum: [websocket, events, feed]}
    ConnectionsReport:
      type: object
      required: [total, connections, missing]
      properties: {total: *int, connections: {type: array, items: {$ref: "#/components/schemas/ConnectionReport"}}, missing: *missing, warnings: *strings}
    ConnectionReport:
      type: object
      required: [id, node, user, kind, address, client, since, watching, queue, lagMs]
      properties: {id: *string, kind: {$ref: "#/components/schemas/ConnectionKind"}, application: *string, address: *string, client: *string,
        since: *time, <<: [*device, *queue]}
    RevocationReport:
      type: object
      required: [tenant, from]
      properties: {tenant: *string, user: *string, name: *string, application: *string, from: *time, issuedBefore: *time, reason: *string}
    RevocationsReport:
      type: object
      required: [total, revocations, missing]
      properties: {total: *int, revocations: {type: array, items: &revocation {$ref: "#/components/schemas/RevocationReport"}}, missing: *missing}
    RevokeReport:
      type: object
      required: [revocation, nodes, closed, missing]
      properties:
        revocation: *revocation
        nodes: {type: integer, description: The number of nodes that have stored it.}
        closed: {type: integer, description: The number of connections that it has ended.}
        missing: *missing
        warnings: *strings
        unknownName: {type: boolean, description: The user's name has never been seen.}

    KeyReport:
      type: object
      required: [id, tenant, name, scopes, created]
      properties:
        <<: {id: *string, tenant: *string, name: *string, scopes: *strings, userName: *string, created: *time, expires: *time, revoked: *time}
        user: {type: string, description: The owner of a personal key.}
        group: {type: string, description: "The id of the group that a wall display was set up to show, or * for everybody."}
        lastUsed: {type: string, format: date-time, description: Later uses within an hour are not recorded.}
    KeysReport:
      type: object
      required: [total, keys]
      properties: {total: *int, keys: {type: array, items: &apiKey {$ref: "#/components/schemas/KeyReport"}}}
    SyncReport:
      type: object
      required: [people, groups, added, updated, deleted, joined, left, missing, heldBack, problems, warnings]
      properties:
        people: {type: integer, description: The number of people that were read.}
        groups: {type: integer, description: The number of groups that were read.}
        added: {type: integer}
        updated: {type: integer}
        deleted: {type: integer}
        joined: {type: integer, description: The number of new memberships.}
        left: {type: integer, description: The number of ended memberships.}
        missing: {type: integer, description: The number of people in the directory whom LDAP no longer lists.}
        heldBack: {type: boolean, description: "Too many people or groups are missing, so they were kept."}
        problems: {type: integer, description: "The number of warnings, including those beyond the list."}
        warnings: {type: array, items: {type: string}, description: The first problems.}
        renamed: &renamed {type: integer, description: The number of people whose former user id can no longer sign in. Missing if there are none.}
        referrals: {type: array, items: {type: string}, description: The first 20 referrals. None is followed.}
        reactivated: &reactivated
          description: The people who were deactivated and can now sign in again. Missing if there are none.
          <<: &mentions
            type: object
            required: [count, names]
            properties: {count: *int, names: {type: array, items: {type: string}, description: The first 20 names.}}
        deactivated: {<<: *mentions, description: The people who were active and are now signed out. Missing if there are none.}
        kept: {<<: *mentions, description: The people whom LDAP no longer lists and who stay active. Missing if there are none.}
        keptOut: {<<: *mentions, description: The people whom LDAP lists and whom another source has deactivated. Missing if there are none.}
    KeyChangeReport:
      type: object
      required: [key, nodes, closed, missing]
      properties:
        key: *apiKey
        secret: {type: string, description: The bearer token of a new key.}
        nodes: {type: integer, description: The number of nodes that have stored the change.}
        closed: {type: integer, description: The number of connections that it has ended.}
        missing: *missing

    Company:
      type: object
      properties:
        name: *string
        logo: {type: string, description: "A data: URI with a JPEG, PNG, GIF or WebP image in base64."}
        chat: {type: string, description: "A link to a chat with a person. {mail} stands for the mail address, and {local} for its part before the @."}
    DirectoryReport:
      type: object
      required: [tenant, userClaim, signInField, enabled, people, inactive, groups, memberships, sources, unmatched]
      properties:
        <<: {tenant: *string, userClaim: *string, enabled: *bool, people: *int, inactive: *int, groups: *int, memberships: *int}
        signInField: {type: string, x-extensible-enum: [mail, userName, externalId], description: The field of an entry that holds the value of the user claim.}
        sources:
          type: array
          items: {type: object, required: [source, people, groups], properties: {source: *string, people: *int, groups: *int}}
        unmatched:
          type: object
          description: The people who have signed in but are in no listed source, each with the entry that is probably meant.
          required: [total, people]
          properties:
            total: *int
            twice: {<<: *mentions, description: "People whom SCIM or LDAP lists, and a file under another id. Missing if there are none."}
            people:
              type: array
              items:
                type: object
                required: [user, name]
                properties: {user: *string, name: *string, mail: *string, probably: *string, probablyName: *string, probablySource: *string, why: *string}
    PersonReport:
      type: object
      required: [user, name, active, hasPhoto, source, groups]
      properties: {user: *string, name: *string, givenName: *string, familyName: *string, mail: *string, addresses: *strings, userName: *string,
        title: *string, department: *string, phone: *string, office: *string, timeZone: *string, active: *bool, hasPhoto: *bool, source: *string,
        externalId: *string, groups: *strings, expires: {type: string, description: The leaving date.},
        deleted: {type: boolean, description: Only the lock-out of the entry is left.},
        revoked: {type: boolean, description: An operator has revoked all the person's tokens.}, own: {<<: *strings, description: The fields whose value the person has set.}}
    PersonEdit:
      type: object
      description: A field that is left out keeps its value, and an empty text removes it. A new value of the directory's signInField renames the person.
      properties:
        <<: {name: *string, mail: *string, userName: *string, externalId: *string, title: *string, phone: *string, office: *string, timeZone: *string}
        department: {type: string, description: Its team replaces that of the former department.}
        expires: {type: string, description: "The leaving date, as 2030-07-01. It is the first day on which the person is out, in their time zone or else in UTC."}
        active: {type: boolean, description: Only true ends a deactivation.}
        addGroups: {<<: *strings, description: The names of teams to join. A new name makes a team.}
        removeGroups: {<<: *strings, description: The names of teams to leave.}
    EditReport:
      type: object
      required: [person]
      properties:
        person: {$ref: "#/components/schemas/PersonReport"}
        renamed: {type: boolean, description: The person gets another user id. The former one can no longer sign in.}
    AdmissionReport:
      type: object
      required: [user, changed]
      properties:
        user: *string
        changed: {type: boolean, description: A deactivation or a leaving date has ended.}
        expires: {type: string, description: The leaving date that stays.}
        revoked: {type: boolean, description: A revocation still keeps the person out.}
    PeopleReport:
      type: object
      required: [total, people]
      properties: {total: *int, people: {type: array, items: {$ref: "#/components/schemas/PersonReport"}}, next: {type: string, description: The cursor of the next page.}}
    SearchReport:
      type: object
      required: [total, people]
      properties:
        total: *int
        people: {type: array, items: {$ref: "#/components/schemas/FoundPerson"}}
        warnings: *strings
    FoundPerson:
      type: object
      required: [user]
      properties: {user: *string, name: *string, mail: *string, title: *string, department: *string, deactivated: *bool}
    ImportReport:
      type: object
      required: [tenant, dryRun, layout, people, added, updated, unchanged, deactivated, removed, managed, skipped, missing, missingNames,
        groupsAdded, groupsRemoved, joined, left]
      properties:
        <<: {tenant: *string, dryRun: *bool, people: *int, added: *int, updated: *int, unchanged: *int, deactivated: *int, removed: *int,
          missingNames: *strings, groupsAdded: *int, groupsRemoved: *int, joined: *int, left: *int, warnings: *strings}
        userClaim: {type: string, description: The claim that the user column must match.}
        managed: {type: integer, description: "People who are left as they are, because SCIM or LDAP provides them."}
        skipped: {type: integer, description: Rows that name no person.}
        missing: {type: integer, description: People from earlier files who are not in this one.}
        renamed: *renamed
        reactivated: *reactivated
        keptOut: {<<: *mentions, description: People who stay out although their row does not say so. Missing if there are none.}
        refused: {type: integer, description: "Rows that contradict themselves or another row. They change nothing, and the other rows are imported. Missing if there are none."}
        effects:
          type: array
          description: Everybody who is locked out, let in, renamed or refused, the teams that change, and the first 100 added and 100 updated people. A person may have several.
          items:
            type: object
            required: [kind, name]
            properties:
              kind:
                type: string
                description: All take effect at once, except that leaves signs the person out at the given time. stays withdraws a leaving date.
                x-extensible-enum: [refused, lockedOut, removed, leaves, stays, letIn, keptOut, renamed, addedInactive, added, updated, teamAdded, teamRenamed, teamRemoved]
              name: *string
              address: {type: string, description: "The mail address or the user name, unless that is the name."}
              at: {type: string, format: date-time, description: "The leaving date, with the offset of the person's time zone."}
              was: {type: string, description: "The former address, user name or id of a person, or the former name of a team."}
              reason: {type: string, description: "Why the row is refused, or the person stays out."}
              fields: {type: array, items: {type: object, required: [field], properties: {field: *string, from: *string, to: *string}}}
        unlisted: {type: integer, description: Further people who are added or updated. Missing if there are none.}
        layout: &layout
          type: object
          required: [encoding, separator, userColumn, columns, ignored, groupsFrom]
          properties:
            <<: {encoding: *string, separator: *string, userColumn: *string, ignored: *strings, groupsFrom: *strings}
            lastDay: {type: boolean, description: "The column of the field expires has the last working day, and not the first day out."}
            sample: {type: string, description: Values by which to check the encoding that the request names.}
            columns:
              type: array
              items: {type: object, required: [field, header, example], properties: {field: *string, header: *string, example: *string}}
    PreviewReport:
      type: object
      properties:
        userClaim: *string
        headers: {type: array, items: {type: object, required: [name, example], properties: {name: *string, example: *string}}}
        readings:
          type: array
          description: For a file that is not Unicode, what each likely encoding makes of some of its values.
          items: {type: object, required: [encoding, sample], properties: {encoding: *string, sample: *string}}
        layout: *layout
        problems: {<<: *strings, description: Why the file would be refused.}
        import: {$ref: "#/components/schemas/ImportReport"}
        sample: {type: array, description: The first five people., items: {$ref: "#/components/schemas/PersonReport"}}
        groups: {type: array, items: {type: object, required: [name, people, selected], properties: {name: *string, people: *int, selected: *bool}}}
        losses: {<<: *strings, description: What needs confirmRemovals.}
        doubled: {<<: *mentions, description: "People who have signed in, and would be listed under another id. At most 100 are counted."}
    GroupsReport:
      type: object
      required: [groups]
      properties:
        groups: {type: array, items: {$ref: "#/components/schemas/GroupReport"}}
    GroupReport: {type: object, required: [id, name, source], properties: {id: *string, name: *string, source: *string}}
    TenantsReport:
      type: object
      required: [tenants, url, development]
      properties:
        tenants: {type: array, items: {type: object, required: [id], properties: {id: *string, name: *string}}}
        default: {type: string, description: The tenant of a request that names none.}
        url: {type: string, description: The node's public address.}
        pageUrl: {type: string, description: "The address of the users' page, if this node serves it."}
        development: *bool

    CheckLine:
      type: object
      required: [users]
      properties: {users: {type: integer, description: Read so far.}, report: {$ref: "#/components/schemas/CheckReport"}, error: *string}
    CheckReport:
      type: object
      required: [node, shards, users, erased, sessions, leased, lists, blocks, expired, cleared, policies, feed, waking, orphans, ghosts, ahead,
        wrongDigests, aside]
      properties:
        <<: {node: *string, shards: *int, users: *int, erased: *int, sessions: *int, leased: *int, lists: *int, blocks: *int, expired: *int,
          cleared: *int, policies: *int, feed: *int, waking: *int}
        orphans: {type: integer, description: Values that no read would find.}
        orphanKeys: *strings
        ghosts: {type: integer, description: Sessions of devices that nothing would end.}
        ghostUsers: *strings
        ahead: {type: integer, description: Users with a version from the future.}
        aheadUsers: *strings
        rows: {type: integer, description: "Records of directories and API keys, including deleted ones."}
        wrongDigests: {type: integer, description: Shards whose digest does not match their content.}
        wrongShards: {type: array, items: *int}
        aside: {type: integer, description: Values that could not be read and were quarantined.}
        asideOf: *strings
        damage: {type: string, description: Describes a damaged file of the store.}
    BackupReport:
      type: object
      required: [members, missing]
      properties:
        lastBackup: {type: string, format: date-time, description: When the last good backup began. Absent if no member knows of one.}
        members: {type: array, items: *string, description: The ids of the members that have answered.}
        missing: {type: array, items: {$ref: "#/components/schemas/MissingNode"}}
    DigestReport:
      type: object
      required: [self, tableHash, settled, endpoints, shards]
      properties: {cluster: *string, self: *string, tableHash: *string, settled: *bool, endpoints: *int,
        directories: {type: string, description: Equal on nodes that have the same people and groups.},
        shards: {type: array, items: {$ref: "#/components/schemas/ShardDigest"}}}
    ShardDigest:
      type: object
      required: [shard, holder, of]
      properties:
        shard: *int
        holder: {type: boolean, description: This node is to hold the shard.}
        of: {type: integer, description: The number of nodes that are to hold it.}
        root: {type: string, description: Equal on holders with the same content. Missing if not known yet.}
