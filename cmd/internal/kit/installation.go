package kit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"postraft/proxy/postcmd"
)

// PostfixSource returns the directory in which another version of Postfix was built, if $E2E_POSTFIX names one. Otherwise it returns
// "", and the tests use the Postfix of the system.
func PostfixSource() string {
	return os.Getenv("E2E_POSTFIX")
}

// PostfixCommand returns the path of a command such as postmap.
func PostfixCommand(name string) string {
	if PostfixSource() != "" {
		return filepath.Join(PostfixSource(), "bin", name)
	}
	return postcmd.PostfixCommand(name)
}

// HasPostfix reports whether Postfix is installed.
func HasPostfix() bool {
	_, err := os.Stat(PostfixCommand("postconf"))
	return err == nil
}

// NeedPostfixCommands skips a test unless Postfix is installed.
func NeedPostfixCommands(t testing.TB) {
	t.Helper()
	if !HasPostfix() {
		t.Skip("needs Postfix")
	}
}

// NeedPostfix skips a test unless it can run a Postfix instance.
func NeedPostfix(t testing.TB) {
	t.Helper()
	if os.Getuid() != 0 || !HasPostfix() {
		t.Skip("needs root and Postfix")
	}
}

// PostfixVersion returns the mail_version of the Postfix under test.
func PostfixVersion(t testing.TB) string {
	t.Helper()
	return postfixDefault(t, "mail_version")
}

// PostfixIsBefore reports whether Postfix is older than a version.
func PostfixIsBefore(t testing.TB, major, minor int) bool {
	t.Helper()
	return !postcmd.AtLeast(PostfixVersion(t), major, minor)
}

// IsPostfixPlugin reports whether the installed Postfix loads a table type from a shared library, which dynamicmaps.cf lists.
func IsPostfixPlugin(t testing.TB, tableType string) bool {
	t.Helper()
	if PostfixSource() != "" {
		return false
	}
	plugins, err := os.ReadFile(filepath.Join(postfixDefault(t, "meta_directory"), "dynamicmaps.cf"))
	return err == nil && strings.Contains(string(plugins), "\n"+tableType)
}

// NewStockProxymap returns a client with the dialect of the installed Postfix. The stock proxymap(8) understands no other.
func NewStockProxymap(t testing.TB, socket string) *Proxymap {
	t.Helper()
	c := NewProxymap(socket)
	version := PostfixVersion(t)
	switch {
	case postcmd.AtLeast(version, 3, 11):
		c.Dialect = Postfix311
	case !postcmd.AtLeast(version, 3, 6):
		c.Dialect = Postfix35
	}
	return c
}

func postfixDefault(t testing.TB, parameter string) string {
	t.Helper()
	out, err := exec.Command(PostfixCommand("postconf"), "-dh", parameter).Output()
	Must(t, err)
	return strings.TrimSpace(string(out))
}

func daemonDirectory(t testing.TB) string {
	t.Helper()
	if PostfixSource() != "" {
		return filepath.Join(PostfixSource(), "libexec")
	}
	return postfixDefault(t, "daemon_directory")
}

// installationSettings returns the lines of main.cf that depend on the installation.
func installationSettings() string {
	source := PostfixSource()
	if source == "" {
		return "compatibility_level = 3.6\n"
	}
	meta := filepath.Join(source, "meta")
	if _, err := os.Stat(filepath.Join(meta, "postfix-files")); err != nil {
		meta = filepath.Join(source, "conf")
	}
	return "compatibility_level = 2\n" +
		"command_directory = " + filepath.Join(source, "bin") + "\n" +
		"meta_directory = " + meta + "\n" +
		"default_database_type = lmdb\n" +
		"smtputf8_enable = yes\n"
}
