package sources

// This file has the site that most tests of mail flow use: a database with the domains, mailboxes and aliases of a hosting provider, the
// files with which Postfix queries it, and the relays and agents in front of it.

import (
	"path/filepath"
	"testing"

	"postraft/cmd/internal/kit"
)

// A hostingSite is a database with the relays that use it.
type hostingSite struct {
	t      *testing.T
	data   *hostingEditor
	server hostingServer

	// All relays use these files, because relays share a copy only if their files have the same path.
	tableFiles
	queries []randomQuery // see startRandomSite

	relays []*mailRelay
	agents []*kit.Agent // The first ones run beside the relays.
}

// startHostingSite starts a server of some kind, and stores the data in it. The site has no table and no relay yet.
func startHostingSite(t *testing.T, kind string, layout sqlLayout, data *hostingEditor) *hostingSite {
	kit.NeedPostfix(t)
	s := &hostingSite{t: t, data: data, server: startHostingServer(t, kind, layout), tableFiles: newTableFiles(t, kind, siteAccount())}
	s.server.store(data.hosting)
	return s
}

func siteAccount() databaseAccount {
	return databaseAccount{name: "relay", password: "first"}
}

// addTables writes a file for each query, and creates their account with a limit of connections.
func (s *hostingSite) addTables(queries map[string]string, connections int) {
	s.server.addAccount(s.account, connections)
	s.writeFiles(s.t, s.server, queries)
}

// startCluster starts agents for some relays, which become those of the site. All agents get the arguments.
func (s *hostingSite) startCluster(size int, relays []*mailRelay, args ...string) {
	s.relays = relays
	s.agents = startAgentsFor(s.t, size, relays, args...)
}

// A tableFiles is a directory with Postfix's files for the tables of one server.
type tableFiles struct {
	kind    string
	dir     string
	account databaseAccount
}

func newTableFiles(t *testing.T, kind string, account databaseAccount) tableFiles {
	return tableFiles{kind: kind, dir: kit.ShortDir(t), account: account}
}

func (f tableFiles) file(name string) string {
	return filepath.Join(f.dir, name+".cf")
}

// table returns the name that a table has in main.cf.
func (f tableFiles) table(name string) string {
	return f.kind + ":" + f.file(name)
}

// writeFiles writes a file for each query, by name.
func (f tableFiles) writeFiles(t *testing.T, server hostingServer, queries map[string]string) {
	for name, query := range queries {
		kit.WriteSettled(t, f.file(name), server.fileFor(f.account, query))
	}
}
