package adopt

// This file describes one relay before its migration, after it, and after several accidents. Postfix's defaults and the agent's status
// are scripted, so that a plan for this relay is the same on every machine.

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix"
	"postraft/proxy/postcmd"
)

// A site has the files of a relay. In all of them, DIR stands for its directory.
type site struct {
	mainCF        string
	masterCF      string
	record        adopted.Record
	hasLostRecord bool

	agentSettings string
	raftTables    []string
	mirrors       []api.MirrorState
}

// plainSite has a file with proxy:, two files that need mirrors, and an SQL table whose server is down.
func plainSite() site {
	return site{
		mainCF: `alias_maps = texthash:DIR/aliases
mynetworks = cidr:DIR/nets
relocated_maps = mysql:DIR/moved.cf
virtual_alias_maps = proxy:texthash:$config_directory/virtual
`,
		masterCF: `smtp inet n - n - - smtpd
local unix - n n - - local
proxymap unix - - n - - proxymap
proxywrite unix - - n - 1 proxymap
`,
	}
}

// migratedSite has every kind of change that a migration records.
func migratedSite() site {
	return site{
		mainCF: `alias_maps = proxy:raft:aliases
canonical_maps = proxy:texthash:DIR/canonical
mynetworks = hash:DIR/data-mirrors/nets.stamp,cidr:DIR/data-mirrors/nets
proxy_read_maps = $virtual_alias_maps proxy:raft:aliases proxy:mysql:DIR/moved.cf proxy:mysql:DIR/routes.cf
relocated_maps = proxy:mysql:DIR/moved.cf
transport_maps = proxy:raft:routes
virtual_alias_maps = proxy:raft:virtual
`,
		masterCF: `smtp inet n - n - - smtpd
local unix - n n - - local -o alias_maps=hash:DIR/data-mirrors/aliases
proxymap unix - - n - 1 postraft_proxymap --run-dir DIR -n proxymap --passthrough proxymap-local --standby --data-dir DIR/data
proxywrite unix - - n - 1 postraft_proxymap --run-dir DIR -n proxywrite --passthrough proxywrite-local --standby --data-dir DIR/data
proxymap-local unix - - n - - proxymap -n proxymap
proxywrite-local unix - - n - 1 proxymap -n proxywrite
`,
		record: adopted.Record{
			State: adopted.Migrated,
			Replacements: []adopted.Replacement{
				{Parameter: "alias_maps", Original: "hash:DIR/aliases", RaftTable: "aliases"},
				{Parameter: "mynetworks", Original: "cidr:DIR/nets", RaftTable: "nets"},
				{Parameter: "transport_maps", Original: "mysql:DIR/routes.cf", RaftTable: "routes"},
				{Parameter: "virtual_alias_maps", Original: "proxy:texthash:$config_directory/virtual", RaftTable: "virtual"},
			},
			Assignments: []adopted.Assignment{{Parameter: "local/unix/alias_maps", Value: "hash:DIR/data-mirrors/aliases", IsNew: true}},
			Mirrors:     map[string]string{"hash:DIR/data-mirrors/aliases": "aliases", "cidr:DIR/data-mirrors/nets": "nets"},
			Aliases:     map[string]string{"texthash:DIR/canonical": "canonical"},
			Fallbacks:   map[string]string{"mysql:DIR/moved.cf": "moved"},
			Prefixes: []adopted.Prefix{
				{Parameter: "proxy_read_maps", Table: "mysql:DIR/moved.cf"},
				{Parameter: "proxy_read_maps", Table: "mysql:DIR/routes.cf"},
				{Parameter: "relocated_maps", Table: "mysql:DIR/moved.cf"},
			},
		},
		agentSettings: `mirror = aliases:aliases=hash:DIR/data-mirrors/aliases, nets=cidr:DIR/data-mirrors/nets
source = routes=mysql:DIR/routes.cf.postraft, moved=fallback:mysql:DIR/moved.cf
`,
		raftTables: []string{"aliases", "canonical", "moved", "nets", "routes", "virtual"},
		mirrors: []api.MirrorState{
			{Table: "aliases", Target: "hash:DIR/data-mirrors/aliases"},
			{Table: "nets", Target: "cidr:DIR/data-mirrors/nets"},
		},
	}
}

// driftedSite is a migratedSite on which a template has restored two original tables.
func driftedSite() site {
	s := migratedSite()
	s.mainCF = strings.Replace(s.mainCF, "proxy:raft:virtual", "proxy:texthash:DIR/virtual", 1)
	s.mainCF = strings.Replace(s.mainCF, "hash:DIR/data-mirrors/nets.stamp,cidr:DIR/data-mirrors/nets", "cidr:DIR/nets", 1)
	return s
}

// retypedSite is a migratedSite whose operator has replaced hash: with lmdb: in master.cf.
func retypedSite() site {
	s := migratedSite()
	s.masterCF = strings.ReplaceAll(s.masterCF, "hash:", "lmdb:")
	return s
}

func (s site) withoutRecord() site {
	s.record = adopted.Record{State: adopted.Migrated} // The agent still knows that much.
	s.hasLostRecord = true
	return s
}

// inspect writes the tables of the site to a new directory, and returns what InspectRelay would.
func (s site) inspect(t *testing.T) *Relay {
	dir := opstest.ShortDir(t)
	inDir := strings.NewReplacer("DIR", dir).Replace
	writeSiteFiles(t, dir)

	host := &observe.Host{
		Settings:      scriptedSettings(t, postfix.Files{Dir: dir, MainCF: inDir(s.mainCF), MasterCF: inDir(s.masterCF)}),
		Record:        adopted.ParseRecord([]byte(inDir(string(s.record.Bytes())))),
		HasLostRecord: s.hasLostRecord,
	}
	adopttest.AddAgent(t, host, s.raftTables...)
	host.Agent.AgentPaths = adopted.AgentPaths{
		RunDir:     dir,
		DataDir:    filepath.Join(dir, "data"),
		ConfigFile: filepath.Join(dir, "postraft.cf"),
		AdoptFile:  filepath.Join(dir, "postraft-adopt.cf"),
	}
	host.Files[host.Agent.AdoptFile] = []byte(inDir(s.agentSettings))
	for _, mirror := range s.mirrors {
		host.Agent.Status.Mirrors = append(host.Agent.Status.Mirrors, api.MirrorState{Table: mirror.Table, Target: inDir(mirror.Target)})
	}
	if s.hasLostRecord {
		adopttest.TrackOriginals(t, host,
			adopted.Original{AdoptedFile: api.AdoptedFile{Table: "nets", Path: inDir("DIR/nets")}},
			adopted.Original{AdoptedFile: api.AdoptedFile{Table: "virtual", Path: inDir("DIR/virtual")}})
	}

	return newRelay(RelayConfig{Steps: StepsConfig{RunDir: dir, Approved: adopttest.ApproveAll}}, host)
}

func writeSiteFiles(t *testing.T, dir string) {
	sql := "hosts = unix:" + dir + "/no-server\ndbname = mail\nquery = SELECT v FROM t WHERE k = '%s'\n"
	for name, text := range map[string]string{
		"aliases":           "root alice\n",
		"canonical":         "bob robert\n",
		"nets":              "192.0.2.0/24 OK\n",
		"virtual":           "info@example.com alice@example.com\n",
		"moved.cf":          sql,
		"routes.cf":         sql,
		"admin.sock":        "", // Its owner counts as the agent's user.
		"proxymap":          "",
		"postraft_proxymap": "",
	} {
		opstest.WriteOldFile(t, filepath.Join(dir, name), text, 0o755)
	}
	adopttest.Must(t, os.Mkdir(filepath.Join(dir, "data"), 0o755))
}

func scriptedSettings(t *testing.T, files postfix.Files) *observe.Settings {
	defaults := map[string]string{
		"alias_maps":                   "",
		"canonical_maps":               "",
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
		"relocated_maps":               "",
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

// withoutDir replaces the directory of a site in a text, and also the digest in the name of a fallback copy, which depends on it.
func withoutDir(text, dir string) string {
	text = regexp.MustCompile(`(fallback\.\w+)\.[0-9a-f]{6}`).ReplaceAllString(text, "$1.DIGEST")
	return strings.ReplaceAll(text, dir, "DIR")
}
