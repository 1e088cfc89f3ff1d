package packaging

// As text, 1.10.0 comes before 1.9.0. These tests ensure that an operator still ends up with the newer package.

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
)

// TestVersion_Order ensures that dpkg takes the version of each source tree for an upgrade from the trees before it.
func TestVersion_Order(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("needs dpkg")
	}
	const (
		unreleased = "## Unreleased\n"
		nine       = "## 1.9.0 - 2027-01-02\n"
		ten        = "## 1.10.0 - 2027-01-03\n"
	)
	previous := "1.8.0"
	for _, tree := range []struct {
		changelog string
		want      string // a regular expression
	}{
		{changelog: nine, want: `^1\.9\.0$`},
		{changelog: unreleased + nine, want: `^1\.9\.0\+git\d+$`},
		{changelog: ten + nine, want: `^1\.10\.0$`},
		{changelog: unreleased + ten + nine, want: `^1\.10\.0\+git\d+$`},
	} {
		got := versionOfTree(t, tree.changelog)
		if !regexp.MustCompile(tree.want).MatchString(got) {
			t.Errorf("the changelog %q gives the version %s, want %s", tree.changelog, got, tree.want)
		}
		if err := exec.Command("dpkg", "--compare-versions", got, "gt", previous).Run(); err != nil {
			t.Errorf("%s is no upgrade from %s: %v", got, previous, err)
		}
		previous = got
	}
}

// versionOfTree returns the version of the packages that are built from a source tree with this changelog.
func versionOfTree(t *testing.T, changelog string) string {
	script, err := filepath.Abs("../../../.ci/version")
	kit.Must(t, err)
	command := exec.Command("sh", script)
	command.Dir = t.TempDir()
	clitest.WriteFile(t, filepath.Join(command.Dir, "CHANGELOG.md"), []byte(changelog))
	output, err := command.Output()
	kit.Must(t, err)
	return strings.TrimSpace(string(output))
}

// TestVersion_UpgradeNamesOnePackage ensures that the manual's upgrade has no wildcard. The previous package is often still in the directory.
// The shell would then list 1.9.0 last, and apt installs the last file that it is given.
func TestVersion_UpgradeNamesOnePackage(t *testing.T) {
	t.Parallel()
	page := string(clitest.ReadFile(t, "../../../ops/docs/nodes.md"))
	commands := regexp.MustCompile(`apt install .*\.deb`).FindAllString(page, -1)
	if len(commands) == 0 {
		t.Fatal("nodes.md installs no package")
	}
	for _, command := range commands {
		if strings.Contains(command, "*") {
			t.Errorf("%q may install the previous version", command)
		}
	}
}
