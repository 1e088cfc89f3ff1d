package maincf

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// postconfDefaults returns the output of "postconf -d". It skips the test if Postfix is not installed.
func postconfDefaults(t *testing.T) string {
	t.Helper()
	defaults, err := exec.Command("postconf", "-d").Output()
	if err != nil {
		t.Skipf("not compared with the genuine postconf: %v", err)
	}
	return string(defaults)
}

// configDir returns a new directory with a main.cf and a master.cf.
func configDir(t *testing.T, mainText, masterText string) string {
	t.Helper()
	dir := t.TempDir()
	past := time.Now().Add(-time.Hour) // postconf(1) waits for a file that has just been written.
	for name, text := range map[string]string{"main.cf": mainText, "master.cf": masterText} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, past, past); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// postconf returns the lines that postconf(1) prints, with single spaces between their words. It leaves out config_directory, which the
// option -c sets. After an error postconf sleeps for a second, so the callers run all their cases at once.
func postconf(dir string, args ...string) ([]string, error) {
	cmd := exec.Command("postconf", "-c", dir)
	cmd.Args = append(cmd.Args, args...)
	out, err := cmd.Output()
	var lines []string
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "config_directory =") {
			lines = append(lines, strings.Join(strings.FieldsFunc(line, isBlank), " "))
		}
	}
	return lines, err
}

func linesOf(faults []*Error) []int {
	var lines []int
	for _, fault := range faults {
		lines = append(lines, fault.Line)
	}
	return lines
}
