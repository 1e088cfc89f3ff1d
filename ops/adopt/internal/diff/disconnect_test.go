package diff

import (
	"os"
	"slices"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
)

const (
	frontEndLine    = "service proxymap unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local"
	passthroughLine = "service proxymap-local unix - - n - 7 proxymap -o max_idle=9s -n proxymap"
)

// damagedSettings returns the settings of a migrated relay with one more line, and without the service of the name lost.
func damagedSettings(t *testing.T, line, lost string) *observe.Settings {
	observed := adopttest.Settings(t, "daemon_directory = "+t.TempDir(), frontEndLine, passthroughLine, line)
	for _, program := range []string{"proxymap", "postraft_proxymap"} {
		adopttest.Must(t, os.WriteFile(observed.DaemonPath(program), []byte("#!/bin/sh\n"), 0o755))
	}
	observed.Services = slices.DeleteFunc(observed.Services, func(s observe.Service) bool { return s.Name == unixService(lost) })
	return observed
}

// TestChange_RemoveFrontEnd ensures that a revert ends with a working service and the site's settings, whichever line is damaged.
func TestChange_RemoveFrontEnd(t *testing.T) {
	const (
		restore        = "postconf -Me 'proxymap/unix=proxymap unix - - n - 7 proxymap -o max_idle=9s'"
		restoreDefault = "postconf -Me 'proxymap/unix=proxymap unix - - n - - proxymap'"
		remove         = "postconf -MX proxymap-local/unix"
		columns        = "service proxymap unix - - n - 1 "
		splitName      = "service proxymap-local unix - - n - 7 proxymap -n -o max_idle=9s proxymap"
	)
	both := []string{restore, remove}
	for name, test := range map[string]struct {
		line, lost string
		want       []string
		wantBroken bool
	}{
		"healthy":             {want: both},
		"stock entry":         {line: columns + "proxymap", want: []string{remove}},
		"used directly":       {line: "smtp/inet/proxymap_service_name = proxymap-local", want: []string{restore}},
		"mistyped option":     {line: frontEndLine + " --standy", want: both, wantBroken: true},
		"mistyped program":    {line: columns + "postraft_proxy", want: both, wantBroken: true},
		"passthrough to self": {line: columns + "postraft_proxymap --passthrough proxymap", want: both, wantBroken: true},
		"foreign passthrough": {line: columns + "postraft_proxymap --passthrough virtual", want: both, wantBroken: true},
		"broken passthrough":  {line: splitName, want: both, wantBroken: true},
		"no front end":        {lost: "proxymap", want: both, wantBroken: true},
		"no passthrough":      {lost: "proxymap-local", want: []string{restoreDefault}, wantBroken: true},
	} {
		t.Run(name, func(t *testing.T) {
			const wasMigrated = true
			change := &Change{Record: &migration.Record{}}
			change.removeFrontEnd(damagedSettings(t, test.line, test.lost), wasMigrated)
			wantCommands(t, change.Disconnect, test.want)
			adopttest.WantEqual(t, "is broken", slices.Contains(change.Broken, "proxymap"), test.wantBroken)
		})
	}
}

// TestChange_LostFrontEnd ensures that a repair does not record a lost line as one that the site never had.
func TestChange_LostFrontEnd(t *testing.T) {
	change := &Change{Record: &migration.Record{}}
	adopttest.Must(t, change.addFrontEnd(damagedSettings(t, "", "proxymap"), &plan.FrontEnd{}, "/agent"))
	adopttest.WantList(t, "added services", change.Record.AddedServices, nil)
	adopttest.WantList(t, "broken services", change.Broken, []string{"proxymap"})
}

// TestChange_WithoutPassthrough ensures that a revert keeps a front end that serves only raft tables, and lends it a passthrough service.
func TestChange_WithoutPassthrough(t *testing.T) {
	const (
		line        = "proxymap unix - - n - 1 postraft_proxymap -n proxymap"
		addOption   = "postconf -Me 'proxymap/unix=" + line + " --passthrough proxymap-local'"
		addService  = "postconf -Me 'proxymap-local/unix=proxymap-local unix - - n - - proxymap -n proxymap'"
		wasMigrated = true
	)
	for lost, want := range map[string][]string{"": {addOption}, "proxymap-local": {addService, addOption}} {
		change := &Change{Record: &migration.Record{}}
		change.removeFrontEnd(damagedSettings(t, "service "+line, lost), wasMigrated)
		wantCommands(t, change.Trial, want)
		adopttest.WantList(t, "broken services", change.Broken, nil)
	}
}
