# For "promtool test rules": each alert fires on its fault, and none on a healthy node with passing troubles.
rule_files: [alerts.yaml]
tests:
  - name: a job for each fault
    interval: 1m
    input_series:
      - series: 'rollcall_connectors{job="ConnectorFailing",instance="n1",state="failing"}'
        values: 1x90
      - series: 'rollcall_connectors{job="ConnectorSilent",instance="n1",state="silent"}'
        values: 1x90
      - series: 'up{job="NodeDown",instance="n1"}'
        values: 1 0x90
      - series: 'rollcall_build_info{job="NodeDown",instance="n1",version="1"}'
        values: 1 stale
      - series: 'rollcall_ready{job="NotReady",instance="n1"}'
        values: 0x90
      - series: 'rollcall_gossip_missing{job="MemberMissing",instance="n1"}'
        values: 1x90
      - series: 'rollcall_peer_connected{job="PeerUnreachable",instance="n1",peer="n2"}'
        values: 0x90
      - series: 'rollcall_copies_durability{job="FewerCopies",instance="n1"}'
        values: 3 2x90
      - series: 'rollcall_copies_unsettled_shards{job="ShardsUnsettled",instance="n1"}'
        values: 12x90
      - series: 'rollcall_store_writable{job="DiskFull",instance="n1"}'
        values: 0x90
      - series: 'rollcall_store_disk_free_bytes{job="DiskFilling",instance="n1"}'
        values: 900x90
      - series: 'rollcall_store_disk_min_free_bytes{job="DiskFilling",instance="n1"}'
        values: 512x90
      - series: 'rollcall_store_errors_total{job="CommitsFailing",instance="n1"}'
        values: 0+5x90
      - series: 'rollcall_store_unreadable_total{job="DataUnreadable",instance="n1"}'
        values: 0x30 1x60
      - series: 'rollcall_publish_commit_seconds_bucket{job="CommitsSlow",instance="n1",le="0.5"}'
        values: 0+300x90
      - series: 'rollcall_publish_commit_seconds_count{job="CommitsSlow",instance="n1"}'
        values: 0+600x90
      - series: 'rollcall_publish_delivery_seconds_bucket{job="DeliverySlow",instance="n1",le="0.5"}'
        values: 0+300x90
      - series: 'rollcall_publish_delivery_seconds_count{job="DeliverySlow",instance="n1"}'
        values: 0+600x90
      - series: 'rollcall_http_client_requests_total{job="ServerErrors",instance="n1",class="5xx"}'
        values: 0+10x90
      - series: 'rollcall_http_client_requests_total{job="ServerErrors",instance="n1",class="2xx"}'
        values: 0+100x90
      - series: 'rollcall_ready{job="ServerErrors",instance="n1"}'
        values: 1x90
      - series: 'rollcall_peer_shed_total{job="Overloaded",instance="n1",peer="n2"}'
        values: 0+5x90
      - series: 'rollcall_connections_refused_total{job="ConnectionsRefused",instance="n1",reason="files"}'
        values: 0+5x90
      - series: 'rollcall_token_refusals_total{job="TokensRefused",instance="n1",reason="audience"}'
        values: 0+120x90
      - series: 'rollcall_token_refusals_total{job="IssuerUnavailable",instance="n1",reason="issuer_unavailable"}'
        values: 0+1x90
      - series: 'rollcall_notification_subscriptions_failing{job="ReceiverFailing",instance="n1"}'
        values: 1x65 0x25
      - series: 'rollcall_notification_subscriptions_failing{job="ReceiverFailing",instance="n2"}'
        values: 0x65 1x25
      - series: 'rollcall_certificate_expiry_timestamp_seconds{job="CertificateExpiresSoon",instance="n1",certificate="node"}'
        values: 1100000x90
      - series: 'rollcall_certificate_expiry_timestamp_seconds{job="CertificateExpires",instance="n1",certificate="node"}'
        values: 90000x90
      - series: 'rollcall_store_disk_slow{job="DiskSlow",instance="n1"}'
        values: 1x90
      - series: 'rollcall_clock_apart_seconds{job="ClockWrong",instance="n1"}'
        values: -3600+0x90
      - series: 'rollcall_config_last_reload_successful{job="ReloadFailed",instance="n1"}'
        values: 0x90
      - series: 'rollcall_condition{job="CheckFailing",instance="n1",check="memory"}'
        values: 2x90
      - series: 'rollcall_condition{job="CheckWarns",instance="n1",check="memory"}'
        values: 1x90
      - series: 'rollcall_secrets_refused{job="SecretsRefused",instance="n1",secret="certificates"}'
        values: 1x90
      - series: 'rollcall_build_info{job="VersionsDiffer",instance="n1",version="1"}'
        values: 1x90
      - series: 'rollcall_build_info{job="VersionsDiffer",instance="n2",version="2"}'
        values: 1x90
      - series: 'rollcall_panics_total{job="Panics",instance="n1"}'
        values: 0x90
      - series: 'rollcall_http_panics_total{job="Panics",instance="n1"}'
        values: 0x30 1x60
    promql_expr_test:
      - expr: count(ALERTS{alertname="RollcallNodeDown",job="NodeDown",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallNotReady",job="NotReady",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallMemberMissing",job="MemberMissing",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallPeerUnreachable",job="PeerUnreachable",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallFewerCopies",job="FewerCopies",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallShardsUnsettled",job="ShardsUnsettled",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallDiskFull",job="DiskFull",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallDiskFilling",job="DiskFilling",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallCommitsFailing",job="CommitsFailing",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallDataUnreadable",job="DataUnreadable",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallCommitsSlow",job="CommitsSlow",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallDeliverySlow",job="DeliverySlow",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallServerErrors",job="ServerErrors",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallOverloaded",job="Overloaded",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallConnectionsRefused",job="ConnectionsRefused",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallTokensRefused",job="TokensRefused",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallIssuerUnavailable",job="IssuerUnavailable",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallReceiverFailing",job="ReceiverFailing",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallCertificateExpiresSoon",job="CertificateExpiresSoon",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallCertificateExpires",job="CertificateExpires",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallDiskSlow",job="DiskSlow",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallClockWrong",job="ClockWrong",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallReloadFailed",job="ReloadFailed",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallCheckFailing",job="CheckFailing",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallCheckWarns",job="CheckWarns",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallSecretsRefused",job="SecretsRefused",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallConnectorFailing",job="ConnectorFailing",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallConnectorSilent",job="ConnectorSilent",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallVersionsDiffer",job="VersionsDiffer",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="RollcallPanics",job="Panics",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{}', value: 1}]

  - name: healthy, beside another service that is down
    interval: 1m
    input_series:
      - series: 'up{job="presence",instance="n1"}'
        values: 1x37 0 0 1x50
      - series: 'rollcall_build_info{job="presence",instance="n1",version="1"}'
        values: 1x90
      - series: 'rollcall_ready{job="presence",instance="n1"}'
        values: 0x3 1x90
      - series: 'rollcall_gossip_missing{job="presence",instance="n1"}'
        values: 0x90
      - series: 'rollcall_peer_connected{job="presence",instance="n1",peer="n2"}'
        values: 1x90
      - series: 'rollcall_copies_durability{job="presence",instance="n1"}'
        values: 1x90
      - series: 'rollcall_copies_unsettled_shards{job="presence",instance="n1"}'
        values: 900x10 0x80
      - series: 'rollcall_store_writable{job="presence",instance="n1"}'
        values: 1x90
      - series: 'rollcall_store_disk_free_bytes{job="presence",instance="n1"}'
        values: 1100x90
      - series: 'rollcall_store_disk_min_free_bytes{job="presence",instance="n1"}'
        values: 512x90
      - series: 'rollcall_store_errors_total{job="presence",instance="n1"}'
        values: 0x30 9x60
      - series: 'rollcall_store_unreadable_total{job="presence",instance="n1"}'
        values: 0x90
      - series: 'rollcall_publish_commit_seconds_bucket{job="presence",instance="n1",le="0.5"}'
        values: 0+594x90
      - series: 'rollcall_publish_commit_seconds_count{job="presence",instance="n1"}'
        values: 0+600x90
      - series: 'rollcall_publish_delivery_seconds_bucket{job="presence",instance="n1",le="0.5"}'
        values: 0+594x90
      - series: 'rollcall_publish_delivery_seconds_count{job="presence",instance="n1"}'
        values: 0+600x90
      - series: 'rollcall_http_client_requests_total{job="presence",instance="n1",class="5xx"}'
        values: 0+1x90
      - series: 'rollcall_http_client_requests_total{job="presence",instance="n1",class="2xx"}'
        values: 0+100x90
      - series: 'rollcall_peer_shed_total{job="presence",instance="n1",peer="n2"}'
        values: 7x90
      - series: 'rollcall_connections_refused_total{job="presence",instance="n1",reason="files"}'
        values: 3x90
      - series: 'rollcall_token_refusals_total{job="presence",instance="n1",reason="audience"}'
        values: 0+5x90
      - series: 'rollcall_token_refusals_total{job="presence",instance="n1",reason="issuer_unavailable"}'
        values: 0x30 4x60
      - series: 'rollcall_notification_subscriptions_failing{job="presence",instance="n1"}'
        values: 0x30 2x5 0x55
      - series: 'rollcall_certificate_expiry_timestamp_seconds{job="presence",instance="n1",certificate="node"}'
        values: 1300000x90
      - series: 'rollcall_store_disk_slow{job="presence",instance="n1"}'
        values: 0x90
      - series: 'rollcall_clock_apart_seconds{job="presence",instance="n1"}'
        values: 0x90
      - series: 'rollcall_config_last_reload_successful{job="presence",instance="n1"}'
        values: 1x90
      - series: 'rollcall_condition{job="presence",instance="n1",check="memory"}'
        values: 0x90
      - series: 'rollcall_secrets_refused{job="presence",instance="n1",secret="certificates"}'
        values: 0x90
      - series: 'rollcall_connectors{job="presence",instance="n1",state="ok"}'
        values: 2x90
      - series: 'rollcall_connectors{job="presence",instance="n1",state="failing"}'
        values: 0x30 1x5 0x55
      - series: 'rollcall_connectors{job="presence",instance="n1",state="stopped"}'
        values: 0x30 1x1 0x59
      - series: 'rollcall_panics_total{job="presence",instance="n1"}'
        values: 0x90
      - series: 'rollcall_http_panics_total{job="presence",instance="n1"}'
        values: 0x90
      - series: 'up{job="database",instance="n1"}'
        values: 0x90
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[80m])
        eval_time: 80m
        exp_samples: []

  - name: faults that last for days
    interval: 4m
    input_series:
      - series: 'up{job="all-dead",instance="n1"}'
        values: 1x5 0x900
      - series: 'rollcall_build_info{job="all-dead",instance="n1"}'
        values: 1x5 stale
      - series: 'up{job="one-never-reached",instance="n1"}'
        values: 1x905
      - series: 'rollcall_build_info{job="one-never-reached",instance="n1"}'
        values: 1x905
      - series: 'up{job="one-never-reached",instance="n2"}'
        values: 0x905
      - series: 'up{job="rollcall",instance="n1"}'
        values: 0x905
      - series: 'up{job="pods-gone",instance="n1"}'
        values: 1x5 stale
      - series: 'rollcall_build_info{job="pods-gone",instance="n1"}'
        values: 1x5 stale
      - series: 'rollcall_gossip_members{job="pod-pending",instance="n1"}'
        values: 3x5 2x900
      - series: 'rollcall_gossip_expected{job="pod-pending",instance="n1"}'
        values: 2x905
      - series: 'rollcall_gossip_members{job="scaled-down",instance="n1"}'
        values: 3x5 2x900
      - series: 'rollcall_gossip_expected{job="scaled-down",instance="n1"}'
        values: 2x5 1x900
    promql_expr_test:
      - expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 50h
        exp_samples:
          - {labels: '{alertname="RollcallNodeDown",job="all-dead",instance="n1"}', value: 1}
          - {labels: '{alertname="RollcallNodeDown",job="one-never-reached",instance="n2"}', value: 1}
          - {labels: '{alertname="RollcallNodeDown",job="rollcall",instance="n1"}', value: 1}
          - {labels: '{alertname="RollcallNoTargets",job="pods-gone"}', value: 1}
          - {labels: '{alertname="RollcallNoSpareNode",job="pod-pending"}', value: 1}

  - name: backups
    interval: 4m
    input_series:
      - series: 'rollcall_backup_last_success_timestamp_seconds{job="stopped",instance="n1"}'
        values: 60x600
      - series: 'rollcall_backup_last_success_timestamp_seconds{job="never",instance="n1"}'
        values: 0x600
      - series: 'rollcall_backup_last_success_timestamp_seconds{job="daily",instance="n1"}'
        values: 60x360 86460x240
      - series: 'rollcall_backup_last_success_timestamp_seconds{job="daily",instance="was-away"}'
        values: 60x600
      - series: 'rollcall_backup_last_success_timestamp_seconds{job="daily",instance="new"}'
        values: 0x600
    promql_expr_test:
      - expr: count(ALERTS{alertname=~".*Backup.*",alertstate="firing"})
        eval_time: 35h
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertname=~".*Backup.*",alertstate="firing"})
        eval_time: 37h
        exp_samples:
          - {labels: '{alertname="RollcallBackupOld",job="stopped"}', value: 1}
          - {labels: '{alertname="RollcallNoBackup",job="never"}', value: 1}

  - name: no node was ever scraped
    interval: 1m
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{alertname="RollcallNoTargets"}', value: 1}]
