//go:build integration && linux

package deploy_test

import (
	"crypto/rand"
	"encoding/xml"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"rollcall/test/javasdk"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

// dependencies returns the jars that a pom needs at run time, from Debian's Maven repository and in Debian's versions.
func dependencies(t *testing.T, pom string) (jars javasdk.Classpath) {
	t.Helper()
	var project struct {
		Dependencies []struct {
			Group    string `xml:"groupId"`
			Artifact string `xml:"artifactId"`
			Scope    string `xml:"scope"`
			Optional bool   `xml:"optional"`
		} `xml:"dependencies>dependency"`
	}
	testkit.Must(t, xml.Unmarshal([]byte(read(t, pom)), &project))
	for _, d := range project.Dependencies {
		if d.Optional || d.Scope == "provided" || d.Scope == "test" {
			continue
		}
		name := filepath.Join(javasdk.Share(t), "maven-repo", strings.ReplaceAll(d.Group, ".", "/"), d.Artifact, "debian", d.Artifact+"-debian")
		jars = slices.Concat(jars, javasdk.Classpath{name + ".jar"}, dependencies(t, name+".pom"))
	}
	return jars
}

func TestJavaAppRunsWithThePackagedSDK(t *testing.T) {
	begin(t, "ip")
	name := filepath.Join(*packages, "sdk", "rollcall-sdk-"+version(t))
	has(t, read(t, filepath.Join(*packages, "SHA256SUMS")), version(t)+".jar", version(t)+"-sources.jar", version(t)+".pom")
	has(t, read(t, name+".pom"), "<version>"+version(t)+"</version>")
	has(t, run(t, "jdk", "jar", "-tf", name+".jar"), "META-INF/LICENSE")
	has(t, run(t, "jdk", "jar", "-tf", name+"-sources.jar"), "META-INF/LICENSE", "rollcall/sdk/PresenceClient.java")

	dir := t.TempDir()
	sources := []string{filepath.Join(dir, "App.java")}
	write(t, sources[0], read(t, "testdata/App.java"))
	for _, example := range regexp.MustCompile("(?s)```java\n(.*?public class (\\w+).*?)```").FindAllStringSubmatch(read(t, "../sdk/java/README.md"), -1) {
		source := filepath.Join(dir, example[2]+".java")
		write(t, source, example[1])
		sources = append(sources, source)
	}
	classes := append(dependencies(t, name+".pom"), name+".jar").Compile(t, sources...)

	if *isolated {
		run(t, "ip", "link", "set", "lo", "up")
	}
	run(t, "tar", "-C", dir, "--strip-components=1", "-xf", built(t, "linux_"+runtime.GOARCH+".tar.gz"))
	secret := filepath.Join(dir, "secret")
	write(t, secret, rand.Text()+rand.Text()+"\n")
	_, log := nodetest.Background(t, exec.Command(dir+"/bin/rollcall", append([]string{"serve"}, nodetest.Flags(t, "--token-secret-file="+secret)...)...))
	testkit.Eventually(t, "the node has started", func() bool { return log.Addresses().URL != "" })
	nodetest.AwaitReady(t, log.Addresses().URL)

	command := classes.Java(t, "App", log.Addresses().URL, secret)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	input, err := cmd.StdinPipe()
	testkit.Must(t, err)
	app, out := nodetest.Background(t, cmd)
	for _, want := range []string{"bob is DoNotDisturb", `"availability":"DoNotDisturb"`, "push to: [alice, carol]"} {
		testkit.AwaitText(t, out.String, want)
	}
	testkit.Must(t, input.Close())
	testkit.Must(t, app.Wait(maxWait)) // no thread of the SDK keeps it alive
	has(t, out.String(), "in the pocket: [alice, carol]")
}
