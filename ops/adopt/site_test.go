package adopt

// This file turns the sites of package adopttest into relays. Postfix's defaults and the agent's status are scripted, so that a plan for
// a site is the same on every machine.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix"
	"postraft/proxy/postcmd"
)

// inspect writes the tables of a site to a new directory, and returns what InspectRelay would.
func inspect(t *testing.T, s adopttest.Site) *Relay {
	dir := hosttest.ShortDir(t)
	inDir := strings.NewReplacer("DIR", dir).Replace
	adopttest.WriteSiteFiles(t, dir)
	// A table whose owner is not that of main.cf would count as generated.
	adopttest.Must(t, os.WriteFile(filepath.Join(dir, "main.cf"), []byte(inDir(s.MainCF)), 0o644))

	host := &observe.Host{
		Settings:      scriptedSettings(t, postfix.Files{Dir: dir, MainCF: inDir(s.MainCF), MasterCF: inDir(s.MasterCF)}),
		Record:        migration.ParseRecord([]byte(inDir(string(s.Record.Bytes())))),
		HasLostRecord: s.HasLostRecord,
	}
	adopttest.AddAgent(t, host, s.RaftTables...)
	host.Agent.Status.Leader = "mx1"
	host.Agent.AgentPaths = migration.AgentPaths{
		RunDir:     dir,
		DataDir:    filepath.Join(dir, "data"),
		ConfigFile: filepath.Join(dir, "postraft.cf"),
		AdoptFile:  filepath.Join(dir, "postraft-adopt.cf"),
	}
	host.Files[host.Agent.AdoptFile] = []byte(inDir(s.AgentSettings))
	for _, mirror := range s.Mirrors {
		host.Agent.Status.Mirrors = append(host.Agent.Status.Mirrors, api.MirrorState{Table: mirror.Table, Target: inDir(mirror.Target)})
	}
	if s.HasLostRecord {
		adopttest.TrackOriginals(t, host,
			adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "nets", Path: inDir("DIR/nets")}, Stat: fsutil.Stat{Size: 1}},
			adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "virtual", Path: inDir("DIR/virtual")}, Stat: fsutil.Stat{Size: 1}})
	}

	return newRelay(RelayConfig{Steps: StepsConfig{RunDir: dir, Approved: adopttest.ApproveAll}}, host)
}

func scriptedSettings(t *testing.T, files postfix.Files) *observe.Settings {
	defaults := map[string]string{
		"alias_maps":                   "",
		"canonical_maps":               "",
		"cleanup_service_name":         "cleanup",
		"config_directory":             files.Dir,
		"daemon_directory":             files.Dir,
		"default_database_type":        "hash",
		"local_delivery_status_filter": "",
		"mail_owner":                   "no-such-user",
		"mynetworks":                   "",
		"proxy_read_maps":              "$virtual_alias_maps",
		"proxy_write_maps":             "",
		"proxymap_service_name":        "proxymap",
		"proxywrite_service_name":      "proxywrite",
		"postscreen_access_list":       "permit_mynetworks, reject",
		"relay_recipient_maps":         "",
		"relay_domains":                "",
		"relocated_maps":               "",
		"rewrite_service_name":         "rewrite",
		"transport_maps":               "",
		"virtual_alias_maps":           "",
	}
	snapshot, err := postfix.NewSnapshot(files, postfix.Release{Defaults: defaults, IsInstalled: true})
	adopttest.Must(t, err)
	settings := observe.FromSnapshot(snapshot)
	settings.Types = []string{"hash", "lmdb"}
	settings.MainCF = []byte(files.MainCF)
	settings.MasterCF = []byte(files.MasterCF)
	return settings
}

// silentPostfix returns a Postfix whose commands succeed without any output.
func silentPostfix() postcmd.Postfix {
	return adopttest.Scripted(func(string, []string, string) (string, string, error) { return "", "", nil })
}
