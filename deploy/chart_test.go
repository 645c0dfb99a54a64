//go:build integration && linux

package deploy_test

import (
	"reflect"
	"strings"
	"testing"
)

const required = "image.repository=rollcall,config.issuer=https://login.example.com,config.audience=" + audience +
	",config.public-url=http://presence.example.com"

func template(t *testing.T, values string) []string {
	return []string{"helm", "template", "rollcall", built(t, ".tgz"), "--set", required, "--set", values}
}

// render returns the chart's objects by kind/name.
func render(t *testing.T, values string) map[string]doc {
	objects := map[string]doc{}
	for text := range strings.SplitSeq(run(t, template(t, values)...), "\n---\n") {
		d := parse(t, text)
		objects[d.text("kind")+"/"+d.text("metadata.name")] = d
	}
	return objects
}

func TestChart(t *testing.T) {
	begin(t)
	run(t, "helm", "lint", "--strict", built(t, ".tgz"), "--set", required)
	objects := render(t, "podMonitor.enabled=true,drain.timeoutSeconds=100")
	set := objects["StatefulSet/rollcall"].at("spec")
	pod := set.at("template.spec")
	apart := pod.at("affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution").list()[0]
	for what, selector := range map[string]doc{
		"set":              set.at("selector.matchLabels"),
		"anti-affinity":    apart.at("labelSelector.matchLabels"),
		"service":          objects["Service/rollcall"].at("spec.selector"),
		"headless service": objects["Service/"+set.text("serviceName")].at("spec.selector"),
		"budget":           objects["PodDisruptionBudget/rollcall"].at("spec.selector.matchLabels"),
		"policy":           objects["NetworkPolicy/rollcall"].at("spec.podSelector.matchLabels"),
		"monitor":          objects["PodMonitor/rollcall"].at("spec.selector.matchLabels"),
	} {
		if !selects(selector, set) {
			t.Errorf("the %s selects %v, not the pods", what, selector)
		}
	}
	node := pod.at("containers").named("rollcall")
	for _, c := range []struct{ what, got, want string }{
		{"grace, beyond delay and drain", pod.text("terminationGracePeriodSeconds"), "120"},
		{"budget", objects["PodDisruptionBudget/rollcall"].text("spec.maxUnavailable"), "1"},
		{"image", node.text("image"), "rollcall:" + strings.ReplaceAll(version(t), "+", "_")},
		{"memory limit, which the node reads", node.text("resources.limits.memory"), "1Gi"},
		{"service's port", node.at("ports").named(objects["Service/rollcall"].at("spec.ports").list()[0].text("targetPort")).text("containerPort"), "8080"},
	} {
		if c.got != c.want {
			t.Errorf("%s: %q, want %q", c.what, c.got, c.want)
		}
	}
	if render(t, "drain.timeoutSeconds=100,config.log=text")["StatefulSet/rollcall"].text("spec.template") == set.text("template") {
		t.Error("a new configuration does not replace the pods")
	}
}

// helm upgrade --reuse-values takes no defaults from the new chart.
func TestChartWorksWithTheValuesOfTheLastRelease(t *testing.T) {
	begin(t)
	if got, want := render(t, "drain.handoverSeconds=null,gateways=null"), render(t, "drain.delaySeconds=5"); !reflect.DeepEqual(got, want) {
		t.Errorf("without the values that are new since then, the nodes get other settings:\n%v", got["ConfigMap/rollcall"].at("data"))
	}
}

func TestChartShipsTheAlertsAndTheDashboard(t *testing.T) {
	begin(t)
	objects := render(t, "fullnameOverride=presence,prometheusRule.enabled=true,prometheusRule.labels.release=monitoring,dashboard.enabled=true")
	rule := objects["PrometheusRule/presence"]
	if want := parse(t, read(t, "monitoring/alerts.yaml")); !reflect.DeepEqual(rule.at("spec"), want) {
		t.Errorf("the rules are not those of alerts.yaml:\n%v", rule)
	}
	has(t, rule.text("metadata.labels"), "release:monitoring")
	if objects["ConfigMap/presence-dashboard"].at("data").fields()["rollcall.json"] != read(t, "monitoring/dashboard.json") {
		t.Error("the ConfigMap does not hold dashboard.json")
	}
}

func TestChartGivesThePageItsSecret(t *testing.T) {
	begin(t)
	objects := render(t, "config.page=true,config.page-client-id=rollcall,pageSecret=client")
	pod := objects["StatefulSet/rollcall"].at("spec.template.spec")
	has(t, pod.at("volumes").named("page").text("secret.secretName"), "client")
	folder := pod.at("containers").named("rollcall").at("volumeMounts").named("page").text("mountPath")
	has(t, objects["ConfigMap/rollcall"].at("data").fields()["rollcall.yaml"].(string),
		"page: true\n", `page-client-secret-file: "`+folder+`/client-secret"`)
}

func TestChartNeedsNoIssuerForOwnTokens(t *testing.T) {
	begin(t)
	objects := render(t, "config.issuer=null,config.audience=null,tokenKeySecret=public,tokenSecret=shared")
	pod := objects["StatefulSet/rollcall"].at("spec.template.spec")
	has(t, pod.at("volumes").named("token-key").text("secret.secretName"), "public")
	has(t, pod.at("volumes").named("token-secret").text("secret.secretName"), "shared")
	mounts := pod.at("containers").named("rollcall").at("volumeMounts")
	has(t, objects["ConfigMap/rollcall"].at("data").fields()["rollcall.yaml"].(string),
		`token-key: "`+mounts.named("token-key").text("mountPath")+`/token-key"`,
		`token-secret-file: "`+mounts.named("token-secret").text("mountPath")+`/token-secret"`)
}

func TestChartEncryptsTheAdminPort(t *testing.T) {
	begin(t)
	objects := render(t, "adminTLSSecret=operators,podMonitor.enabled=true,backup.enabled=true")
	pod := objects["StatefulSet/rollcall"].at("spec.template.spec")
	node := pod.at("containers").named("rollcall")
	has(t, pod.at("volumes").named("admin-tls").text("secret.secretName"), "operators")
	folder := node.at("volumeMounts").named("admin-tls").text("mountPath")
	has(t, objects["ConfigMap/rollcall"].at("data").fields()["rollcall.yaml"].(string),
		`admin-tls-cert: "`+folder+`/tls.crt"`, `admin-tls-key: "`+folder+`/tls.key"`)
	has(t, node.at("env").named("ROLLCALL_ADMIN_CA_FILE").text("value"), folder+"/ca.crt")
	for _, probe := range []string{"startupProbe", "livenessProbe", "readinessProbe"} {
		has(t, node.text(probe+".httpGet.scheme"), "HTTPS")
	}
	has(t, objects["PodMonitor/rollcall"].text("spec.podMetricsEndpoints"), "scheme:https", "serverName:rollcall-nodes", "name:operators")
	has(t, objects["CronJob/rollcall-backup"].text("spec.jobTemplate.spec.template.spec"),
		"https://rollcall-admin:8081", "value:"+folder+"/ca.crt", "mountPath:"+folder, "secretName:operators")
}

// A tool that only renders the chart applies the Job again and again, and Kubernetes refuses a change to a Job's pod.
func TestChartRendersTheFirstBackup(t *testing.T) {
	begin(t)
	first := func(values string) doc {
		for name, object := range render(t, "backup.enabled=true,"+values) {
			if strings.HasPrefix(name, "Job/") && strings.Contains(name, "-first-backup-") {
				return object
			}
		}
		return doc{}
	}
	job := first("replicas=3")
	has(t, job.text("spec.template.spec.volumes"), "claimName:rollcall-backups")
	for values, same := range map[string]bool{
		"replicas=5": true, "restore.from=/backups": true, "image.tag=next": false, "backup.keep=3": false, "podLabels.team=a": false,
	} {
		other := first(values)
		if (other.text("metadata.name") == job.text("metadata.name")) != same || (other.text("spec.template") == job.text("spec.template")) != same {
			t.Errorf("with %s, name and pod should both be the same: %t\n%v", values, same, other)
		}
	}
	// It must leave the claim to a restore that reads it, and bind it beside one that does not.
	has(t, first("restore.from=/backups").text("spec.suspend"), "true")
	has(t, first("restore.from=-").text("spec.suspend"), "false")
	if name := first("fullnameOverride=" + strings.Repeat("n", 52)).text("metadata.name"); name == "" || len(name) > 63 {
		t.Errorf("the name %q does not fit in a label", name)
	}
	if first("backup.existingClaim=own").value != nil {
		t.Error("there is a Job for a claim that is not the chart's")
	}
}

// With --reuse-values, a release that began with 1.1.0 still names the replaced data in restore.reapply.
func TestChartUndoesRestrictionsWithTheValuesOfTheLastRelease(t *testing.T) {
	begin(t)
	values := "restore.from=-,restore.undoRestrictions=true,restore.reapply={/var/lib/rollcall/data,/backups/new}"
	args := render(t, values)["Job/rollcall-restore"].at("spec.template.spec.containers").list()[0].text("args")
	has(t, args, "--undo-restrictions --reapply=/backups/new -")
}

func TestChartRunsConnectors(t *testing.T) {
	begin(t)
	if _, ok := render(t, "podMonitor.enabled=true")["Deployment/rollcall-connectors"]; ok {
		t.Error("there is a Deployment without connectors")
	}
	const values = "podMonitor.enabled=true,connectors.list[0].name=links,connectors.list[0].type=calendar-links"
	objects := render(t, values)
	deployment := objects["Deployment/rollcall-connectors"].at("spec")
	if !selects(deployment.at("selector.matchLabels"), deployment) || !selects(objects["PodMonitor/rollcall-connectors"].at("spec.selector.matchLabels"), deployment) {
		t.Error("the Deployment or its monitor does not select the pods")
	}
	if selects(objects["Service/rollcall"].at("spec.selector"), deployment) {
		t.Error("the nodes' Service selects the connectors")
	}
	file := func(objects map[string]doc) string {
		return objects["ConfigMap/rollcall-connectors"].at("data").fields()["connectors.yaml"].(string)
	}
	secrets := deployment.at("template.spec.containers").named("connectors").at("volumeMounts").named("secrets").text("mountPath")
	has(t, file(objects), `connectors-server: "http://rollcall:8080"`, "connectors-key-file: "+secrets+"/key", `- {"name":"links","type":"calendar-links"}`)
	withTLS := render(t, values+",tlsSecret=tls")
	has(t, file(withTLS), `connectors-server: "http://presence.example.com"`)
	if withTLS["Deployment/rollcall-connectors"].text("spec.template") == deployment.text("template") {
		t.Error("a new configuration does not replace the pods")
	}
}

func TestChartRunsAPoolOfGateways(t *testing.T) {
	begin(t)
	const values = "podMonitor.enabled=true,backup.enabled=true,gateways.resources.limits.memory=4Gi,gateways.replicas="
	if off := render(t, values+"0"); !reflect.DeepEqual(off, render(t, "podMonitor.enabled=true,backup.enabled=true,gateways=null")) ||
		strings.Contains(off["StatefulSet/rollcall"].text("spec"), "ROLLCALL_ROLES") {
		t.Error("the values of a pool without pods change the objects")
	}
	objects := render(t, values+"2")
	stores, gateways := objects["StatefulSet/rollcall"].at("spec"), objects["StatefulSet/rollcall-gateways"].at("spec")
	for name, want := range map[string][2]bool{
		"StatefulSet/rollcall spec.selector.matchLabels":                  {true, false},
		"StatefulSet/rollcall-gateways spec.selector.matchLabels":         {false, true},
		"Service/rollcall spec.selector":                                  {false, true},
		"Service/rollcall-nodes spec.selector":                            {true, false},
		"Service/rollcall-admin spec.selector":                            {true, false},
		"PodDisruptionBudget/rollcall spec.selector.matchLabels":          {true, false},
		"PodDisruptionBudget/rollcall-gateways spec.selector.matchLabels": {false, true},
	} {
		object, path, _ := strings.Cut(name, " ")
		selector := objects[object].at(path)
		if got := [2]bool{selects(selector, stores), selects(selector, gateways)}; got != want {
			t.Errorf("%s selects the storing pods and the gateways: %v, want %v", object, got, want)
		}
	}
	policy := objects["NetworkPolicy/rollcall"].at("spec")
	peers := policy.at("ingress").list()[1].at("from").list()[0]
	for _, selector := range []doc{policy.at("podSelector"), peers.at("podSelector"), objects["PodMonitor/rollcall"].at("spec.selector")} {
		has(t, selector.text("matchExpressions"), "key:app.kubernetes.io/name", "operator:In", "values:[rollcall rollcall-gateways]")
		if labels := selector.at("matchLabels"); !selects(labels, stores) || !selects(labels, gateways) {
			t.Errorf("%v does not select all nodes", selector)
		}
	}
	summary := func(set doc) string {
		node := set.at("template.spec.containers").named("rollcall")
		return strings.Join([]string{set.text("replicas"), node.at("env").named("ROLLCALL_ROLES").text("value"), node.text("resources.limits.memory")}, " ")
	}
	has(t, summary(stores), "3 presence 1Gi")
	has(t, summary(gateways), "2 gateway 4Gi")
	if gateways.at("volumeClaimTemplates").value != nil || gateways.at("template.spec.volumes").named("data").at("emptyDir").value == nil {
		t.Error("the gateways have claims, or no data directory")
	}
	for _, set := range []string{"StatefulSet/rollcall", "StatefulSet/rollcall-gateways"} {
		if render(t, values+"5")[set].text("spec.template") != objects[set].text("spec.template") {
			t.Errorf("more gateways replace the pods of %s", set)
		}
	}
	if got := render(t, values+"2,restore.from=/backups")["StatefulSet/rollcall-gateways"].text("spec.replicas"); got != "0" {
		t.Errorf("%s gateways run during a restore, and keep the former cluster's identity", got)
	}
}

func selects(selector, set doc) bool {
	for label, value := range selector.fields() {
		if set.at("template.metadata.labels").fields()[label] != value {
			return false
		}
	}
	return len(selector.fields()) > 0
}

func TestChartRefusesWrongValues(t *testing.T) {
	begin(t)
	for values, says := range map[string]string{
		"config.issuer=":                           "config.issuer is required",
		"image.repository=":                        "image.repository is required",
		"config.listen=:80":                        "set by the chart",
		"config.expect=3":                          "less than replicas",
		"config.expect=2,replicas=1":               "less than replicas",
		"config.Admin_Listen=:80":                  "set by the chart",
		"config.Audience=b":                        "two spellings",
		"config.tenant=false":                      "quote it",
		"image.digest=0123":                        "digest",
		"zoneAware=true,config.zone=a":             "set by the chart",
		"gateways.replicas=-1":                     "replicas",
		"gateways.storage.size=1Gi":                "storage",
		"gateways.replicas=2,config.roles=gateway": "set by the chart",
		"replicaCount=5":                           "replicaCount",
	} {
		fails(t, says, template(t, values)...)
	}
}
