package site

// A raft table of passwords is hidden from tokens and left out of exports, so every node must know which tables those are. This file
// finds them in the configuration of one host. The node then publishes the result to the cluster, in its hostProfile.
//
// Two kinds of table occur here. A Postfix table is written "type:name" in main.cf, and a raft table is stored by postraft. In this
// example, main.cf never mentions the raft table relay_auth, but that table has the same passwords as the file:
//
//	main.cf        smtp_sasl_password_maps = hash:/etc/postfix/relay_auth
//	postraft.cf    watch_file = relay_auth=/etc/postfix/relay_auth
//
// Invariant: no password is published. The name of an inline: table contains its passwords, but findRaftTables finds nothing for it.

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
	RaftTable string
	Path      string // as main.cf would name it after "type:"
}

// A passwordUse says that a Postfix parameter looks up passwords or private keys in a raft table, or in a file with the same entries.
// Other releases read it, so its JSON names must not change.
type passwordUse struct {
	RaftTable    string `json:"raft_table"` // such as "relay_auth"
	Parameter    string `json:"parameter"`  // such as "smtp_sasl_password_maps"
	PostfixTable string `json:"table"`      // such as "hash:/etc/postfix/relay_auth"
}

// findPasswordUses returns a passwordUse for each raft table that has the passwords of one of the Postfix instances on this host.
func findPasswordUses(instances []mta.Setup, imported []ImportedFile) []passwordUse {
	var found []passwordUse
	for _, instance := range instances {
		for _, use := range instance.Uses() { // A use is one Postfix table in one parameter.
			if !conf.ReadsPasswords(use.Parameter) {
				continue
			}
			for _, raftTable := range findRaftTables(use.Table, instance, imported) {
				found = append(found, passwordUse{RaftTable: raftTable, Parameter: use.Parameter, PostfixTable: use.Table})
			}
		}
	}
	return found
}

// findRaftTables returns the raft tables that have the same entries as a Postfix table.
func findRaftTables(postfixTable string, instance mta.Setup, imported []ImportedFile) []string {
	var raftTables []string

	// Postfix may get its entries from a raft table, directly or through a file that postraft writes.
	if name := instance.RaftTableBehind(postfixTable); name != "" {
		raftTables = append(raftTables, name)
	}

	// A raft table may get its entries from the file that Postfix reads. The type is ignored, because hash:FILE and texthash:FILE have
	// the same passwords.
	_, path, _ := strings.Cut(dict.TrimProxy(postfixTable), ":")
	for _, file := range imported {
		if resolvePath(file.Path) == resolvePath(path) {
			raftTables = append(raftTables, file.RaftTable)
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

// passwordUsesOf returns the parameters in which a host looks up passwords in a raft table. The profile may be nil.
func (p *hostProfile) passwordUsesOf(raftTable string) []catalog.Use {
	if p == nil {
		return nil
	}
	var uses []catalog.Use
	for _, use := range p.PasswordUses {
		if use.RaftTable == raftTable {
			uses = append(uses, catalog.Use{Parameter: use.Parameter, Table: use.PostfixTable})
		}
	}
	return uses
}

// passwordUses returns those of all hosts.
func (v *View) passwordUses() []passwordUse {
	var uses []passwordUse
	for _, host := range v.hosts {
		if host.profile != nil {
			uses = append(uses, host.profile.PasswordUses...)
		}
	}
	return uses
}
