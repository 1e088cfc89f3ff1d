package site

// A raft table of passwords is hidden from tokens and left out of exports, so every node must know which tables those are. The profile of
// an instance does not always show that. In this example, main.cf never names the raft table relay_auth:
//
//	main.cf        smtp_sasl_password_maps = hash:/etc/postfix/relay_auth
//	postraft.cf    watch_file = relay_auth=/etc/postfix/relay_auth
//
// Each node therefore finds the tables of passwords in its own complete configuration, and posts them with its profile.
//
// Invariant: a posted use names a raft table or a file. It never has the text of an inline table, which contains the password.

import (
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// An ImportedFile is a file on this host from which a raft table gets its entries: a watched file, or the .cf file of an SQL or LDAP source.
type ImportedFile struct {
	Table string // the raft table
	Path  string // as main.cf would name it after "type:"
}

// A passwordUse says that a Postfix parameter looks up passwords or private keys in a raft table, or in a file with the same entries.
// Other releases read it, so the names of its fields must not change.
type passwordUse struct {
	RaftTable string `json:"raft_table"`
	Parameter string `json:"parameter"`
	Table     string `json:"table"` // as in main.cf
}

// findPasswordUses returns the raft tables that hold the passwords of some instances.
func findPasswordUses(setups []mta.Setup, imported []ImportedFile) []passwordUse {
	var found []passwordUse
	for _, setup := range setups {
		for _, use := range setup.Uses() {
			if !conf.ReadsPasswords(use.Parameter) {
				continue
			}
			for _, raftTable := range raftTablesEqualTo(use.Table, setup, imported) {
				found = append(found, passwordUse{RaftTable: raftTable, Parameter: use.Parameter, Table: use.Table})
			}
		}
	}
	return found
}

// raftTablesEqualTo returns the raft tables that have the entries of a table in main.cf. The type of a file does not matter, because
// hash:FILE and texthash:FILE have the same passwords.
func raftTablesEqualTo(table string, setup mta.Setup, imported []ImportedFile) []string {
	var raftTables []string
	if name := setup.RaftTableBehind(table); name != "" {
		raftTables = append(raftTables, name)
	}
	_, path, _ := strings.Cut(dict.TrimProxy(table), ":")
	for _, file := range imported {
		if resolvePath(file.Path) == resolvePath(path) {
			raftTables = append(raftTables, file.Table)
		}
	}
	return raftTables
}

// resolvePath returns a path without its symbolic links, as far as the agent may follow them. The file itself need not exist, because a
// program may write only the indexed file, such as relay_auth.db.
func resolvePath(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		return filepath.Join(dir, filepath.Base(path))
	}
	return filepath.Clean(path)
}

// passwordUsesOf returns the uses of a raft table that a node has posted. The profile may be nil.
func (p *hostProfile) passwordUsesOf(raftTable string) []catalog.Use {
	if p == nil {
		return nil
	}
	var uses []catalog.Use
	for _, use := range p.PasswordUses {
		if use.RaftTable == raftTable {
			uses = append(uses, catalog.Use{Parameter: use.Parameter, Table: use.Table})
		}
	}
	return uses
}
