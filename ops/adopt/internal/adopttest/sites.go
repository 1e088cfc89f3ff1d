package adopttest

// This file describes one relay before its migration, after it, and after several accidents. The recorded plans and the recorded runs of
// package apply both start from these states.

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
)

// A Site has the files of a relay. In all of them, DIR stands for its directory.
type Site struct {
	MainCF        string
	MasterCF      string
	Record        migration.Record // lists the changes of the migration
	HasLostRecord bool

	AgentSettings string            // the content of postraft-adopt.cf
	RaftTables    []string          // the tables that the agent reports
	Mirrors       []api.MirrorState // the mirrors that the agent reports
}

// PlainSite returns a relay before its migration. Its tables need different treatments:
//
//	aliases, nets   need mirrors, which are local files with the entries of a raft table, because a daemon reads them without "proxy:"
//	moved.cf        is an SQL table whose server is down
//	virtual         already has the prefix "proxy:"
func PlainSite() Site {
	return Site{
		MainCF: `alias_maps = texthash:DIR/aliases
mynetworks = cidr:DIR/nets
relocated_maps = mysql:DIR/moved.cf
virtual_alias_maps = proxy:texthash:$config_directory/virtual
`,
		MasterCF: `smtp inet n - n - - smtpd
local unix - n n - - local
proxymap unix - - n - - proxymap
proxywrite unix - - n - 1 proxymap
`,
	}
}

// MigratedSite returns a relay with every kind of change that a migration records:
//
//	virtual     a file was replaced by a raft table
//	routes      an SQL table was replaced by a raft table, which the agent synchronizes from the server
//	aliases     a file was replaced by a raft table, and an override in master.cf gives local(8) a mirror
//	nets        a file was replaced by a mirror, after an empty database (nets.stamp) that makes Postfix reload the mirror
//	canonical   a file has kept its name, and the agent redirects its lookups to a raft table (Record.Aliases)
//	moved       an SQL table has gained "proxy:" (Record.Prefixes), and a fallback copy that answers while the server is down
func MigratedSite() Site {
	return Site{
		MainCF: `alias_maps = proxy:raft:aliases
canonical_maps = proxy:texthash:DIR/canonical
mynetworks = hash:DIR/data-mirrors/nets.stamp,cidr:DIR/data-mirrors/nets
proxy_read_maps = $virtual_alias_maps proxy:raft:aliases proxy:mysql:DIR/moved.cf proxy:mysql:DIR/routes.cf
relocated_maps = proxy:mysql:DIR/moved.cf
transport_maps = proxy:raft:routes
virtual_alias_maps = proxy:raft:virtual
`,
		MasterCF: `smtp inet n - n - - smtpd
local unix - n n - - local -o alias_maps=hash:DIR/data-mirrors/aliases
proxymap unix - - n - 1 postraft_proxymap --run-dir DIR -n proxymap --passthrough proxymap-local --standby --data-dir DIR/data
proxywrite unix - - n - 1 postraft_proxymap --run-dir DIR -n proxywrite --passthrough proxywrite-local --standby --data-dir DIR/data
proxymap-local unix - - n - - proxymap -n proxymap
proxywrite-local unix - - n - 1 proxymap -n proxywrite
`,
		Record: migration.Record{
			State: migration.Migrated,
			Replacements: []migration.Replacement{
				{Parameter: "alias_maps", Original: "hash:DIR/aliases", RaftTable: "aliases"},
				{Parameter: "mynetworks", Original: "cidr:DIR/nets", RaftTable: "nets"},
				{Parameter: "transport_maps", Original: "mysql:DIR/routes.cf", RaftTable: "routes"},
				{Parameter: "virtual_alias_maps", Original: "proxy:texthash:$config_directory/virtual", RaftTable: "virtual"},
			},
			Assignments: []migration.Assignment{{Parameter: "local/unix/alias_maps", Value: "hash:DIR/data-mirrors/aliases", IsNew: true}},
			Mirrors:     map[string]string{"hash:DIR/data-mirrors/aliases": "aliases", "cidr:DIR/data-mirrors/nets": "nets"},
			Aliases:     map[string]string{"texthash:DIR/canonical": "canonical"},
			Fallbacks:   map[string]string{"mysql:DIR/moved.cf": "moved"},
			Prefixes: []migration.Prefix{
				{Parameter: "proxy_read_maps", Table: "mysql:DIR/moved.cf"},
				{Parameter: "proxy_read_maps", Table: "mysql:DIR/routes.cf"},
				{Parameter: "relocated_maps", Table: "mysql:DIR/moved.cf"},
			},
		},
		AgentSettings: `mirror = aliases:aliases=hash:DIR/data-mirrors/aliases, nets=cidr:DIR/data-mirrors/nets
source = routes=mysql:DIR/routes.cf.postraft, moved=fallback:mysql:DIR/moved.cf
`,
		RaftTables: []string{"aliases", "canonical", "moved", "nets", "routes", "virtual"},
		Mirrors: []api.MirrorState{
			{Table: "aliases", Target: "hash:DIR/data-mirrors/aliases"},
			{Table: "nets", Target: "cidr:DIR/data-mirrors/nets"},
		},
	}
}

// DriftedSite is a MigratedSite on which a template has restored two original tables.
func DriftedSite() Site {
	s := MigratedSite()
	s.MainCF = strings.Replace(s.MainCF, "proxy:raft:virtual", "proxy:texthash:DIR/virtual", 1)
	s.MainCF = strings.Replace(s.MainCF, "hash:DIR/data-mirrors/nets.stamp,cidr:DIR/data-mirrors/nets", "cidr:DIR/nets", 1)
	return s
}

// SiteChangedToLMDB is a MigratedSite whose operator has replaced hash: with lmdb: in master.cf.
func SiteChangedToLMDB() Site {
	s := MigratedSite()
	s.MasterCF = strings.ReplaceAll(s.MasterCF, "hash:", "lmdb:")
	return s
}

// WithoutRecord returns the site after the loss of its record.
func (s Site) WithoutRecord() Site {
	s.Record = migration.Record{State: migration.Migrated} // The agent still knows that much.
	s.HasLostRecord = true
	return s
}

// WriteSiteFiles writes the tables and the programs that all sites have.
func WriteSiteFiles(t *testing.T, dir string) {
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
		hosttest.WriteOldFile(t, filepath.Join(dir, name), text, 0o755)
	}
	Must(t, os.Mkdir(filepath.Join(dir, "data"), 0o755))
}

// WithPlaceholders makes a text independent of the test's temporary directory. It replaces the directory by DIR, and the digest in the name of
// a fallback copy, which depends on the directory, by DIGEST.
func WithPlaceholders(text, dir string) string {
	text = regexp.MustCompile(`(fallback\.\w+)\.[0-9a-f]{6}`).ReplaceAllString(text, "$1.DIGEST")
	return strings.ReplaceAll(text, dir, "DIR")
}
