package sourcesync

import (
	"os"
	"path/filepath"
	"testing"
)

// TestPostfixVersion_Upgrade ensures that an upgrade of Postfix is noticed at once, and that a broken postconf(1) changes nothing.
func TestPostfixVersion_Upgrade(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	install := func(script string) {
		t.Helper()
		unpacked := filepath.Join(dir, "postconf.new")
		if err := os.WriteFile(unpacked, []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(unpacked, filepath.Join(dir, "postconf")); err != nil {
			t.Fatal(err)
		}
	}
	var version postfixVersion
	want := func(want string) {
		t.Helper()
		if got := version.get(t.Context()); got != want {
			t.Errorf("the version is %q, want %q", got, want)
		}
	}

	install("echo mail_version = 3.7.11")
	want("3.7.11")
	install("echo mail_version = 3.11.7")
	want("3.11.7")
	install("exit 1")
	want("3.11.7")
}
