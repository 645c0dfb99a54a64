// Package javasdk builds and runs Java programs for tests, and has the tests of the SDK in sdk/java. Only tests with the
// build tag integration use it, so make test needs no Java.
package javasdk

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rollcall/test/testkit"
)

// Classpath lists the jars and folders of a Java program.
type Classpath []string

// Build builds the SDK, and returns its jar followed by its dependencies.
func Build(t *testing.T) Classpath {
	t.Helper()
	dependencies := Jars(t, "okhttp", "okio", "gson")
	testkit.Program(t, "jdk")
	dir := t.TempDir()
	Run(t, filepath.Join(testkit.Root(t), "tools", "javasdk"), "0.0.0", dir)
	return append(Classpath{filepath.Join(dir, "rollcall-sdk-0.0.0.jar")}, dependencies...)
}

// Share returns the folder usr/share of Debian's Java libraries.
func Share(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(Run(t, testkit.Program(t, "java-libraries")))
}

// Jars returns Debian's jars with these names.
func Jars(t *testing.T, names ...string) (jars Classpath) {
	t.Helper()
	share := Share(t)
	for _, name := range names {
		jars = append(jars, filepath.Join(share, "java", name+".jar"))
	}
	return jars
}

func (c Classpath) String() string { return strings.Join(c, string(filepath.ListSeparator)) }

// Compile compiles the files, and returns c with their classes.
func (c Classpath) Compile(t *testing.T, files ...string) Classpath {
	t.Helper()
	dir := t.TempDir()
	Run(t, append(Javac(t, "-cp", c.String(), "-d", dir), files...)...)
	return append(slices.Clone(c), dir)
}

// Javac returns the command line of the compiler.
func Javac(t *testing.T, args ...string) []string {
	t.Helper()
	return append([]string{testkit.Program(t, "jdk"), "javac", "-J-XX:TieredStopAtLevel=1", "-encoding", "UTF-8"}, args...)
}

// Java returns the command line of a program. Its flags suit a short life beside many others.
func (c Classpath) Java(t *testing.T, args ...string) []string {
	t.Helper()
	flags := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx128m", "-cp", c.String()}
	return slices.Concat([]string{testkit.Program(t, "jdk"), "java"}, flags, args)
}

// Run returns the output of a command that must succeed.
func Run(t *testing.T, command ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	testkit.KillWithParent(cmd)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", filepath.Base(command[0]), err, out)
	}
	return string(out)
}
