# The routes of the admin listener.
paths:
  /admin/v1/cluster:
    get:
      operationId: getCluster
      summary: Get the cluster as this node sees it.
      <<: &listener
        tags: [admin]
        servers:
          - url: "http://{host}:{port}"
            description: The admin listener of a node, at its --admin-listen.
            variables: {host: {default: 127.0.0.1}, port: {default: "8081"}}
      security: []
      parameters:
        - {name: of, in: query, description: Also locate this user., schema: &string {type: string}}
        - &tenant {name: tenant, in: query, description: A GUID or name. Needed if the node serves several tenants., schema: *string}
      responses:
        "200": {description: The report., content: {application/json: {schema: {$ref: "#/components/schemas/ClusterReport"}}}}
        default: &error {$ref: "#/components/responses/Error"}
  /metrics:
    get:
      operationId: getMetrics
      summary: Get the metrics in the text format of Prometheus.
      <<: *listener
      security: []
      responses:
        "200": {description: The metrics., content: {text/plain: {schema: *string}}}
  /admin/v1/config:
    get:
      operationId: getConfig
      summary: List the settings in effect.
      <<: &admin {<<: *listener, security: [{adminToken: []}, {}]}
      responses:
        "200": {description: The settings., content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/SettingReport"}}}}}
        default: *error
  /admin/v1/health:
    get:
      operationId: getHealth
      summary: Judge the whole cluster, and get each node's figures.
      <<: *admin
      responses:
        "200": {description: "The report, whatever its verdict.", content: {application/json: {schema: {$ref: "#/components/schemas/HealthReport"}}}}
        default: *error
  /admin/v1/whoami:
    get:
      operationId: whoami
      summary: Get the name and the role of the caller's admin token.
      <<: *admin
      responses:
        "200":
          description: The caller. A name in parentheses stands for a caller without a named token.
          content:
            application/json:
              schema:
                type: object
                required: [name, role]
                properties: {name: *string, role: {type: string, x-extensible-enum: [read, helpdesk, full]}}
        default: *error
  /admin/v1/reload:
    post:
      operationId: reload
      summary: Read the configuration again.
      <<: *admin
      responses:
        "200": {description: The settings that have changed., content: {application/json: {schema: {$ref: "#/components/schemas/ReloadReport"}}}}
        default: *error
  /admin/v1/drain:
    post:
      operationId: drain
      summary: Hand the node's users and clients over to other nodes.
      <<: *admin
      parameters:
        - {name: wait, in: query, description: Report the progress until the drain is over., schema: &boolean {type: boolean}}
        - {name: ifSafe, in: query, description: Refuse with 400 if the node's drainRisks in the health report are not empty., schema: *boolean}
      responses:
        "200":
          description: With wait. One JSON object a second, each on its own line.
          content: {application/x-ndjson: {schema: *string, x-lines: &drainStatus {$ref: "#/components/schemas/DrainStatus"}}}
        "202": {description: The drain has begun., content: {application/json: {schema: *drainStatus}}}
        default: *error
  /admin/v1/forget:
    post:
      operationId: forgetMember
      summary: Forget a member that will not come back.
      <<: *admin
      parameters: [{name: member, in: query, required: true, description: Its name or id., schema: *string}]
      responses:
        "200": {description: The member is forgotten., content: {application/json: {schema: {$ref: "#/components/schemas/ForgetReport"}}}}
        default: *error
  /admin/v1/erase:
    post:
      operationId: eraseAsOperator
      summary: Erase all that is stored of a user.
      <<: *admin
      parameters:
        - &requiredUser {name: user, in: query, required: true, description: "A GUID, an MRI or a name.", schema: *string}
        - *tenant
        - &sentAt {$ref: "#/components/parameters/SentAt"}
      responses:
        "200": {description: The user is erased., content: {application/json: {schema: {$ref: "#/components/schemas/EraseReport"}}}}
        default: *error
  /admin/v1/purge:
    post:
      operationId: purge
      summary: Remove what was erased from the disks of all nodes. The answer comes when the last node is done.
      <<: *admin
      responses:
        "200": {description: Every node was tried., content: {application/json: {schema: {$ref: "#/components/schemas/PurgeReport"}}}}
        default: *error
  /admin/v1/explain:
    get:
      operationId: explainAsOperator
      summary: Explain why any user is shown as they are.
      <<: *admin
      parameters:
        - *requiredUser
        - *tenant
        - $ref: "#/components/parameters/Viewer"
        - $ref: "#/components/parameters/At"
        - $ref: "#/components/parameters/If"
        - $ref: "#/components/parameters/TimeZone"
        - $ref: "#/components/parameters/Offsets"
      responses:
        "200": {description: The explanation., content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}}
        default: *error
  /admin/v1/token:
    post:
      operationId: explainToken
      summary: Explain why a token is accepted or refused.
      <<: *admin
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/TokenQuestion"}}}}
      responses:
        "200": {description: The result of each check., content: {application/json: {schema: {$ref: "#/components/schemas/TokenExplanation"}}}}
        default: *error
  /admin/v1/members/{member}/metrics:
    get:
      operationId: getMemberMetrics
      summary: Get the metrics of another running member, in the text format of Prometheus.
      <<: *admin
      parameters: [{name: member, in: path, required: true, description: The member's id., schema: *string}]
      responses:
        "200": {description: The metrics., content: {text/plain: {schema: *string}}}
        default: *error
  /admin/v1/top:
    get:
      operationId: getTop
      summary: List the users, tenants, applications and addresses that cause the most load.
      <<: *admin
      parameters:
        - {name: by, in: query, schema: {type: string, enum: [publishes, deliveries, refusals, bytes, fanout, watchers]}}
        - {name: minutes, in: query, description: How far to look back. The default is 5., schema: &positive {type: integer, minimum: 1}}
        - &limit {name: limit, in: query, description: The largest number of rows., schema: *positive}
      responses:
        "200": {description: The tables., content: {application/json: {schema: {$ref: "#/components/schemas/TopReport"}}}}
        default: *error
  /admin/v1/diagnose:
    get:
      operationId: diagnose
      summary: Collect settings, metrics, logs and profiles of all nodes. The answer is not anonymised.
      <<: *admin
      parameters: [{name: seconds, in: query, description: The length of the CPU profile., schema: {type: integer, minimum: 0, maximum: 30}}]
      responses:
        "200": {description: One part for each node., content: {application/json: {schema: {$ref: "#/components/schemas/DiagnosisReport"}}}}
        default: *error
  /admin/v1/delivery:
    get:
      operationId: getDelivery
      summary: Show which watchers have received a change of a user.
      <<: *admin
      parameters:
        - *requiredUser
        - *tenant
        - {name: viewer, in: query, description: Only this watcher., schema: *string}
        - {name: version, in: query, description: The default is the last change., schema: {$ref: "#/components/schemas/Version"}}
        - *limit
      responses:
        "200": {description: The report., content: {application/json: {schema: {$ref: "#/components/schemas/DeliveryReport"}}}}
        default: *error
  /admin/v1/devices:
    get:
      operationId: getDevices
      summary: Show what the devices of a user have been told.
      <<: *admin
      parameters:
        - *requiredUser
        - *tenant
        - {name: about, in: query, description: Only the states of this watched user., schema: *string}
        - &device {name: device, in: query, description: An endpoint id or a kind of device., schema: *string}
        - *limit
      responses:
        "200": {description: The report., content: {application/json: {schema: {$ref: "#/components/schemas/DevicesReport"}}}}
        default: *error
  /admin/v1/connections:
    get:
      operationId: listConnections
      summary: List the connections of the cluster that match all parameters.
      <<: *admin
      parameters:
        - &id {name: id, in: query, description: The id of a connection., schema: *string}
        - &user {name: user, in: query, description: "A GUID, an MRI or a name.", schema: *string}
        - &application {name: application, in: query, description: The id of an application., schema: *string}
        - *tenant
        - *device
        - &client {name: client, in: query, description: A part of the program's name., schema: *string}
        - &kind {name: kind, in: query, schema: {$ref: "#/components/schemas/ConnectionKind"}}
        - &address {name: address, in: query, description: "Addresses or networks, separated by commas.", schema: *string}
        - &minAge {name: minAge, in: query, description: "A duration, such as 90s.", schema: *string}
        - &maxAge {name: maxAge, in: query, description: "A duration, such as 2h.", schema: *string}
        - &minQueue {name: minQueue, in: query, description: The least number of unacknowledged states., schema: *positive}
        - *limit
      responses: &connections
        "200": {description: The connections., content: {application/json: {schema: {$ref: "#/components/schemas/ConnectionsReport"}}}}
        default: *error
    delete:
      operationId: closeConnections
      summary: Close the connections that match all parameters. One of id, user and application is required.
      <<: *admin
      parameters: [*id, *user, *application, *tenant, *device, *client, *kind, *address, *minAge, *maxAge, *minQueue, *limit,
        {name: reconnect, in: query, description: Tell the clients to connect again., schema: *boolean}]
      responses: *connections
  /admin/v1/revocations:
    get:
      operationId: listRevocations
      summary: List the revocations of tokens.
      <<: *admin
      parameters: [*tenant, *limit]
      responses:
        "200": {description: The revocations., content: {application/json: {schema: {$ref: "#/components/schemas/RevocationsReport"}}}}
        default: *error
    put:
      operationId: revoke
      summary: Refuse the tokens of a user or of an application. One of the two is required.
      <<: *admin
      parameters:
        - *user
        - *application
        - *tenant
        - {name: reason, in: query, schema: *string}
        - {name: from, in: query, description: The time at which the revocation begins. The default is now., schema: *string}
        - {name: issuedBefore, in: query, description: Refuse only tokens issued before this time., schema: *string}
        - {name: replace, in: query, description: Replace a stricter revocation., schema: *boolean}
        - *sentAt
      responses: &revoked
        "200": {description: The change is stored., content: {application/json: {schema: {$ref: "#/components/schemas/RevokeReport"}}}}
        default: *error
    delete:
      operationId: liftRevocation
      summary: Accept the tokens of a user or of an application again. One of the two is required.
      <<: *admin
      parameters: [*user, *application, *tenant, *sentAt]
      responses: *revoked
  /admin/v1/directory/sync:
    post:
      operationId: syncDirectory
      summary: Read this node's LDAP server now, and update the directory.
      <<: *admin
      parameters:
        - {name: dryRun, in: query, description: Report the changes without applying them., schema: *boolean}
        - {name: removeMissing, in: query, description: "Delete the people and groups that LDAP no longer lists, however many. The people stay signed out.", schema: *boolean}
        - {name: confirmRemovals, in: query, description: "Remove the teams and values that LDAP no longer has, even if that is most of them.", schema: *boolean}
      responses:
        "200": {description: The result., content: {application/json: {schema: {$ref: "#/components/schemas/SyncReport"}}}}
        default: *error
  /admin/v1/connectors:
    get:
      operationId: listConnectors
      summary: Get the state and the problems of each connector.
      <<: *admin
      parameters: [*tenant]
      responses: &connectors
        "200": {description: The connectors., content: {application/json: {schema: {$ref: "#/components/schemas/ConnectorsReport"}}}}
        default: *error
    delete:
      operationId: forgetConnector
      summary: Remove a connector that no longer runs from the status.
      <<: *admin
      parameters: [{name: name, in: query, required: true, schema: *string}, *tenant]
      responses: *connectors
  /admin/v1/tenants:
    get:
      operationId: listTenants
      summary: List the tenants that the settings name, or that have a directory or a company.
      <<: *admin
      responses:
        "200": {description: The tenants., content: {application/json: {schema: {$ref: "#/components/schemas/TenantsReport"}}}}
        default: *error
  /admin/v1/company:
    get:
      operationId: showCompany
      summary: Read a tenant's name, logo and chat link as the operator.
      <<: *admin
      parameters: [*tenant]
      responses: &company
        "200": {description: The company., content: &companyContent {application/json: {schema: {$ref: "#/components/schemas/Company"}}}}
        default: *error
    patch:
      operationId: changeCompany
      summary: Change the fields that the body has. An empty text removes a field.
      <<: *admin
      parameters: [*tenant]
      requestBody: {required: true, content: *companyContent}
      responses: *company
  /admin/v1/policy:
    get:
      operationId: showPolicy
      summary: Read a tenant's policy as the operator.
      <<: *admin
      parameters: [*tenant]
      responses: &operatorPolicy
        "200": {description: The policy as it is stored., content: {application/json: {schema: {$ref: "#/components/schemas/Policy"}}}}
        default: *error
    patch:
      operationId: changePolicy
      summary: Change some settings of a tenant's policy, and keep the others.
      <<: *admin
      parameters:
        - {name: set, in: query, required: true, description: "Pairs such as withoutDevice=true quotas.endpoints=5, or a JSON object with the fields to change.", schema: *string}
        - *tenant
      responses: *operatorPolicy
  /admin/v1/keys:
    get:
      operationId: listKeys
      summary: List the API keys that operators have created, or the personal ones.
      <<: *admin
      parameters:
        - *tenant
        - *user
        - {name: personal, in: query, description: List personal keys. The parameter user implies it., schema: *boolean}
        - {name: revoked, in: query, description: List the revoked keys instead of the others., schema: *boolean}
        - *limit
      responses:
        "200": {description: The keys., content: {application/json: {schema: {$ref: "#/components/schemas/KeysReport"}}}}
        default: *error
    post:
      operationId: createKey
      summary: Create an API key. Only this answer has its secret.
      <<: *admin
      parameters:
        - {name: name, in: query, required: true, schema: *string}
        - {name: scope, in: query, required: true, description: "Separated by commas: read, wall, write, sources, changes, devices, policy, directory, scim, connector, or names of an application's permissions.", schema: *string}
        - {name: expires, in: query, description: The time at which the key stops working. The default is never., schema: *string}
        - {name: group, in: query, description: "The id of the group that a wall display will show, or * for everybody. The list of keys names it. It limits nothing.", schema: *string}
        - &allTenants {name: allTenants, in: query, description: "The key acts in all tenants, and has the tenant *.", schema: *boolean}
        - *tenant
      responses: &keyChanged
        "200": {description: The change is stored., content: {application/json: {schema: {$ref: "#/components/schemas/KeyChangeReport"}}}}
        default: *error
    delete:
      operationId: revokeKey
      summary: Revoke an API key and close its connections.
      <<: *admin
      parameters:
        - {name: key, in: query, required: true, description: "The key's id, or the name of an operator's key.", schema: *string}
        - *allTenants
        - *tenant
      responses: *keyChanged
  /admin/v1/directory:
    get:
      operationId: getDirectoryStatus
      summary: Count a tenant's people and groups, and list those who signed in but match no entry.
      <<: *admin
      parameters: [*tenant]
      responses: &directoryStatus
        "200": {description: The state of the directory., content: {application/json: {schema: {$ref: "#/components/schemas/DirectoryReport"}}}}
        default: *error
    put:
      operationId: switchDirectory
      summary: Turn a tenant's directory on or off. Turning it off deletes its entries.
      <<: *admin
      parameters: [{name: enabled, in: query, required: true, schema: *boolean}, *tenant]
      responses: *directoryStatus
  /admin/v1/directory/search:
    get:
      operationId: searchDirectory
      summary: Find people, including deactivated ones. Without a tenant, all directories are searched.
      <<: *admin
      parameters:
        - {name: text, in: query, description: "The beginnings of words in a person's entry. An exact id or sign-in name also finds a user who has had a presence but has no entry.", schema: *string}
        - {name: users, in: query, description: "Instead of text: users whose entries are wanted, separated by commas.", schema: *string}
        - {name: limit, in: query, description: The default is 100., schema: {type: integer, minimum: 1, maximum: 1000}}
        - *tenant
      responses:
        "200": {description: The people., content: {application/json: {schema: {$ref: "#/components/schemas/SearchReport"}}}}
        default: *error
  /admin/v1/directory/list:
    get:
      operationId: listDirectory
      summary: List a tenant's people by name, including deactivated ones.
      <<: *admin
      parameters:
        - {name: text, in: query, description: A search., schema: *string}
        - {name: cursor, in: query, description: The value of next in the page before., schema: *string}
        - {name: page, in: query, description: "The number of the page, in place of a cursor.", schema: {type: integer, minimum: 1}}
        - {name: limit, in: query, description: The default is 100., schema: {type: integer, minimum: 1, maximum: 1000}}
        - *tenant
      responses:
        "200": {description: One page., content: {application/json: {schema: {$ref: "#/components/schemas/PeopleReport"}}}}
        default: *error
  /admin/v1/leave:
    get:
      operationId: listEnteredLeave
      summary: List the leave that operators have entered for a user.
      <<: *admin
      parameters:
        - &absentUser {name: user, in: query, required: true, description: The user., schema: *string}
        - *tenant
      responses: &enteredLeave
        "200":
          description: What operators have entered, and has not ended.
          content:
            application/json:
              schema:
                type: object
                required: [leave]
                properties:
                  leave: {type: array, items: {$ref: "#/components/schemas/Leave"}}
                  warnings: {type: array, items: *string, description: "About leave that overlaps or was replaced, and a user who may be misspelled."}
        default: *error
    put:
      operationId: enterLeave
      summary: Enter leave for a user, in place of an operator's with the same first day.
      <<: *admin
      parameters: [*absentUser, *tenant]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The fields of the source leave.
              required: [firstDay, lastDay]
              properties: {firstDay: *string, lastDay: *string, start: *string, end: *string, note: *string}
      responses: *enteredLeave
    delete:
      operationId: cancelEnteredLeave
      summary: Cancel leave that an operator has entered.
      <<: *admin
      parameters: [*absentUser, {name: firstDay, in: query, required: true, description: Its first day., schema: *string}, *tenant]
      responses: *enteredLeave
  /admin/v1/directory/people:
    get:
      operationId: showDirectoryPerson
      summary: Read one person's entry.
      <<: *admin
      parameters: &directoryPerson
        - &listedUser {name: user, in: query, required: true, description: "A GUID, a mail address or a user name.", schema: *string}
        - *tenant
      responses: &directoryEntry
        "200": {description: The entry., content: {application/json: {schema: {$ref: "#/components/schemas/PersonReport"}}}}
        default: *error
    post:
      operationId: addDirectoryPerson
      summary: Add a person. It needs name and the directory's signInField. Somebody who was removed and signed out also needs active.
      <<: *admin
      parameters:
        - &tryEdit {name: dryRun, in: query, description: Change nothing., schema: *boolean}
        - *tenant
      requestBody: &personEdit {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PersonEdit"}}}}
      responses: &personEdited
        "200": {description: The entry after the change., content: {application/json: {schema: {$ref: "#/components/schemas/EditReport"}}}}
        default: *error
    patch:
      operationId: editDirectoryPerson
      summary: Change the fields of a person that the body has. An entry from SCIM or LDAP is refused.
      <<: *admin
      parameters: [*listedUser, *tryEdit, *tenant]
      requestBody: *personEdit
      responses: *personEdited
    delete:
      operationId: removeDirectoryPerson
      summary: Remove one person's entry, memberships and photo. A deactivation or a leaving date stays in force.
      <<: *admin
      parameters:
        - *listedUser
        - {name: signOut, in: query, description: "Also sign the person out, and keep them out.", schema: *boolean}
        - *tenant
      responses: *directoryEntry
  /admin/v1/directory/let-in:
    post:
      operationId: letDirectoryPersonIn
      summary: End a person's deactivation, also if the entry is deleted or the directory is off.
      <<: *admin
      parameters:
        - {name: user, in: query, required: true, description: "The name in the person's tokens, a GUID, or a mail address in the directory.", schema: *string}
        - {name: removeLeavingDate, in: query, description: Also remove a leaving date that is still to come. One that has come is always removed., schema: *boolean}
        - *tenant
      responses:
        "200": {description: What still keeps the person out., content: {application/json: {schema: {$ref: "#/components/schemas/AdmissionReport"}}}}
        default: *error
  /admin/v1/directory/photo:
    delete:
      operationId: removeDirectoryPhoto
      summary: Remove a person's photo. One from LDAP or SCIM comes back unless it is removed there too.
      <<: *admin
      parameters: *directoryPerson
      responses: *directoryEntry
  /admin/v1/directory/import:
    post:
      operationId: importDirectory
      summary: Add and update people and groups from a CSV file. Of a file that is refused, only the deactivations are applied. A row that contradicts itself is refused alone, so check the answer's field refused.
      <<: *admin
      parameters: &importParameters
        - *tenant
        - {name: dryRun, in: query, description: Change nothing., schema: *boolean}
        - {name: userColumn, in: query, description: The header of the column that names the user., schema: *string}
        - {name: column, in: query, description: FIELD=HEADER. An empty header leaves the field out., schema: {type: array, items: *string}}
        - {name: groups, in: query, schema: {type: string, enum: [auto, column, departments, both, none]}}
        - {name: onlyGroup, in: query, description: "Make teams of only these groups. Later imports keep to them, unless they have groups or onlyGroup.", schema: {type: array, items: *string}}
        - {name: skip, in: query, description: "HEADER=VALUE leaves out the rows with that value. It may be repeated, and an asterisk stands for any text.", schema: {type: array, items: *string}}
        - {name: skipUnnamed, in: query, description: Leave out the rows whose user column is empty., schema: *boolean}
        - {name: removeMissing, in: query, description: "Remove the people from earlier files who are missing and keep them signed out, or refuse the file if there are more than this.", schema: *positive}
        - {name: encoding, in: query, description: "The encoding of a file that is not Unicode, such as windows-1252. Without it, such a file is refused.", schema: *string}
        - {name: confirmRemovals, in: query, description: "Import the file even if it removes most teams, or most values of a field.", schema: *boolean}
      requestBody: &csvFile {required: true, content: {text/csv: {schema: {type: string, format: binary}}}}
      responses:
        "200": {description: The columns and the changes., content: {application/json: {schema: {$ref: "#/components/schemas/ImportReport"}}}}
        default: *error
  /admin/v1/directory/preview:
    post:
      operationId: previewImport
      summary: Describe a CSV file and what its import would do, also if it would be refused. Nothing is changed.
      <<: *admin
      parameters: *importParameters
      requestBody: *csvFile
      responses:
        "200": {description: The preview., content: {application/json: {schema: {$ref: "#/components/schemas/PreviewReport"}}}}
        default: *error
  /admin/v1/directory/groups:
    get:
      operationId: listDirectoryGroups
      summary: List a tenant's groups.
      <<: *admin
      parameters: [*tenant]
      responses:
        "200": {description: The groups., content: {application/json: {schema: {$ref: "#/components/schemas/GroupsReport"}}}}
        default: *error
    patch:
      operationId: renameDirectoryGroup
      summary: Rename a team that a file or an operator has made, and the department of that name of its members. It keeps its id.
      <<: *admin
      parameters: [{name: group, in: query, required: true, description: Its id., schema: *string}, *tenant]
      requestBody: {required: true, content: {application/json: {schema: {type: object, required: [name], properties: {name: *string}}}}}
      responses:
        "200": {description: The team., content: {application/json: {schema: {$ref: "#/components/schemas/GroupReport"}}}}
        default: *error
  /admin/v1/directory/export:
    get:
      operationId: exportDirectory
      summary: Get all people of a tenant as CSV.
      <<: *admin
      parameters: [*tenant, {name: separator, in: query, schema: {type: string, enum: [comma, semicolon]}}]
      responses:
        "200": {description: The file. The connection is cut if it fails., content: {text/csv: {schema: *string}}}
        default: *error
  /admin/v1/backup:
    get:
      operationId: getBackup
      summary: Get a complete backup of the cluster, or with part or of only this node's part.
      description: The answer is 503 if the backup would be incomplete.
      <<: *admin
      parameters:
        - {name: part, in: query, description: The number of this node's part. With of the default is 1., schema: *positive}
        - {name: of, in: query, description: The number of parts. With part the default is 1., schema: *positive}
      responses:
        "200": {description: The backup. The connection is cut if it fails., content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        default: *error
  /admin/v1/backups:
    get:
      operationId: getBackups
      summary: Get the time of the last good backup, and the members that can send their parts through this node.
      <<: *admin
      responses:
        "200": {description: What the members have answered., content: {application/json: {schema: {$ref: "#/components/schemas/BackupReport"}}}}
        default: *error
    post:
      operationId: recordBackup
      summary: Tell all members that a good backup was made.
      <<: *admin
      parameters:
        - {name: taken, in: query, required: true, description: "When the backup began, in RFC 3339. A time in the future counts as now.", schema: *string}
      responses:
        "200": {description: What the members have answered., content: {application/json: {schema: {$ref: "#/components/schemas/BackupReport"}}}}
        default: *error
  /admin/v1/backups/part:
    get:
      operationId: getMemberBackup
      summary: Get any member's part of a backup through this node.
      <<: *admin
      parameters:
        - {name: member, in: query, description: The member's id. The default is this node., schema: *string}
        - {name: part, in: query, description: The number of this part. The default is 1., schema: *positive}
        - {name: of, in: query, description: The number of parts. The default is 1., schema: *positive}
      responses:
        "200": {description: The backup. The connection is cut if it fails., content: {application/octet-stream: {schema: {type: string, format: binary}}}}
        default: *error
  /admin/v1/check:
    get:
      operationId: checkStore
      summary: Read and check this node's whole store.
      <<: *admin
      responses:
        "200":
          description: One JSON object a second, each on its own line. The last has report or error.
          content: {application/x-ndjson: {schema: *string, x-lines: {$ref: "#/components/schemas/CheckLine"}}}
        default: *error
  /admin/v1/digests:
    get:
      operationId: getDigests
      summary: Get the digests of this node's shards.
      <<: *admin
      responses:
        "200": {description: The digests., content: {application/json: {schema: {$ref: "#/components/schemas/DigestReport"}}}}
        default: *error
