//go:build integration

package javasdk_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rollcall/test/javasdk"
	"rollcall/test/nodetest"
	"rollcall/test/testkit"
)

func sources(t *testing.T, folder string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(testkit.Root(t), "sdk", "java", folder, "*.java"))
	testkit.Must(t, err)
	return files
}

// writeKeys writes a secret, a private key of each kind, and their public keys.
func writeKeys(t *testing.T) (dir string) {
	t.Helper()
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testkit.Must(t, err)
	rs, err := rsa.GenerateKey(rand.Reader, 2048)
	testkit.Must(t, err)
	files := map[string][]byte{"secret": []byte(rand.Text() + rand.Text() + "\n")}
	for name, key := range map[string]crypto.Signer{"EC": ec, "RSA": rs} {
		files[name], err = x509.MarshalPKCS8PrivateKey(key)
		testkit.Must(t, err)
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		testkit.Must(t, err)
		files["public.pem"] = append(files["public.pem"], pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})...)
	}
	dir = t.TempDir()
	for name, content := range files {
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return dir
}

// TestJavaSDK runs the tests in sdk/java/test. They cover what the conformance suite does not.
func TestJavaSDK(t *testing.T) {
	testkit.NoRace(t)
	t.Parallel()
	classes := slices.Concat(javasdk.Build(t), javasdk.Jars(t, "junit4", "hamcrest")).Compile(t, sources(t, "test")...)
	keys := writeKeys(t)
	node := nodetest.Start(t, "--token-secret-file="+filepath.Join(keys, "secret"), "--token-key="+filepath.Join(keys, "public.pem"),
		"--tenant-claim=org", "--store-names", "--default-policy=changeInterval=0")
	nodetest.AwaitReady(t, node.URL)
	t.Log(javasdk.Run(t, classes.Java(t, "-Dnode="+node.URL, "-Dkeys="+keys, "org.junit.runner.JUnitCore", "BackendTest", "ClientTest", "rollcall.sdk.RulesTest")...))
}

// laterInAndroid matches the classes that the SDK may use beyond API level 23. Android has them from level 26 on, or earlier;
// D8 replaces the use of those in java.lang.invoke.
const laterInAndroid = `regex:/java.base/java/(time/(Duration|Instant|OffsetDateTime|temporal/.*)|` +
	`util/(Base64.*|function/Function|concurrent/(CompletableFuture|CompletionStage))|lang/(FunctionalInterface|invoke/.*))\.class`

// TestJavaSDKUsesOnlyWhatAndroidHas compiles the SDK with Android's library in place of the JDK's. Debian has that of level 23
// only, so even later methods of its classes are refused. tools/javasdk limits the added classes to their members in Java 8.
func TestJavaSDKUsesOnlyWhatAndroidHas(t *testing.T) {
	testkit.NoRace(t)
	t.Parallel()
	jdk, dir := testkit.Program(t, "jdk"), t.TempDir()
	_, home, _ := strings.Cut(javasdk.Run(t, jdk, "java", "-XshowSettings:properties", "-version"), "java.home = ")
	home, _, _ = strings.Cut(home, "\n")
	javasdk.Run(t, jdk, "jimage", "extract", "--dir", dir, "--include", laterInAndroid, filepath.Join(home, "lib", "modules"))
	android := javasdk.Classpath{strings.TrimSpace(javasdk.Run(t, testkit.Program(t, "android-api"))), filepath.Join(dir, "java.base")}
	compile := javasdk.Javac(t, "-source", "8", "-target", "8", "-bootclasspath", android.String(), "-d", t.TempDir(),
		"-cp", javasdk.Jars(t, "okhttp", "okio", "gson", "org.jetbrains.annotations-java8").String())
	javasdk.Run(t, slices.Concat(compile, sources(t, "src/rollcall/sdk"))...)

	// The JDK's own library must not leak in.
	later := filepath.Join(dir, "Later.java")
	testkit.Must(t, os.WriteFile(later, []byte(`class Later { String s = String.join("", "a"); }`), 0o600))
	if out, err := exec.CommandContext(t.Context(), compile[0], append(compile[1:], later)...).CombinedOutput(); err == nil || !strings.Contains(string(out), "join") {
		t.Errorf("a method that level 23 lacks has not been refused: %v\n%s", err, out)
	}
}
