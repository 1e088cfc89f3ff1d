package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestService_SettingsAreOutdated ensures that the front end exits only for a change that it cannot follow, and never for a broken main.cf.
func TestService_SettingsAreOutdated(t *testing.T) {
	if _, err := os.Stat(postconfPath(t.TempDir())); err != nil {
		t.Skip("needs Postfix")
	}
	f := newFixture(t)
	write := func(name, text string) {
		path := filepath.Join(f.dir, name)
		past := time.Now().Add(-time.Hour) // Postfix waits for a new file to settle.
		f.must(errors.Join(os.WriteFile(path, []byte(text+"\n"), 0o644), os.Chtimes(path, past, past)))
	}
	const before = "myhostname = mx.test\nproxy_read_maps = proxy:raft:a proxy:raft:b\n"
	write("master.cf", "")
	write("main.cf", before)
	instance, err := f.service.askPostfix(t.Context())
	f.must(err)
	f.service.instance = instance
	f.service.hello, err = f.service.newHello(instance)
	f.must(err)
	for line, want := range map[string]bool{
		"proxy_read_maps = proxy:raft:a proxy:raft:b proxy:raft:c": false,
		"proxy_read_maps = proxy:raft:a":                           true,
		"ipc_timeout = 7s":                                         true,
		"syslog_facility = local3":                                 true,
		"a line without a value":                                   false,
	} {
		write("main.cf", before+line)
		if got := f.service.settingsAreOutdated(t.Context()); got != want {
			t.Errorf("%s: got %v", line, got)
		}
	}
}

// TestService_SettingsAreOutdatedInChroot ensures that a front end which cannot read main.cf assumes that an approval was withdrawn.
func TestService_SettingsAreOutdatedInChroot(t *testing.T) {
	f := newFixture(t)
	f.service.opts.Chroot = true
	f.service.env.ConfigDir = filepath.Join(f.dir, "outside")
	if !f.service.settingsAreOutdated(t.Context()) {
		t.Error("the front end keeps its settings")
	}
}
