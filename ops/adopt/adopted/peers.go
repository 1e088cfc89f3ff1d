package adopted

// A host that has joined the cluster but was never migrated has no record to differ from. Its Postfix reads its own files, and so rejects
// a new address that the other relays accept. This file finds such an instance by comparing it with its peers, the instances of the other
// nodes. For example:
//
//	peer:       virtual_alias_domains = example.com, virtual_alias_maps = proxy:raft:virtual
//	this host:  virtual_alias_domains = example.com, virtual_alias_maps = hash:/etc/postfix/virtual
//
// Relays may differ on purpose, so a table is reported only if all of this holds:
//
//  1. In one parameter, the peer has a raft table that this instance uses nowhere, and this instance has a local file in its place.
//  2. The operator has neither kept that file local with --except, nor published it with --watch.
//  3. If the instance uses other raft tables, it was migrated selectively. The table must then decide which recipients exist.
//  4. Both host a common domain in the same address class (peerdomains.go). An outbound relay or a backup MX does not.

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route/restriction"
)

// An unsharedTable is a local file that stands where a peer has a raft table.
type unsharedTable struct {
	parameter string
	local     string // type:path
	raftTable string
	peer      string // the name of its node
}

// A peerComparer compares the instances of this host with their peers. It is not safe for concurrent use.
type peerComparer struct {
	table       func(name string) *fsm.Table // see Config.Table
	domainFiles map[string]domainFile        // by path
}

func newPeerComparer(table func(name string) *fsm.Table) *peerComparer {
	return &peerComparer{table: table, domainFiles: map[string]domainFile{}}
}

// compare returns the local files of an instance that its peers have replaced by raft tables, each once. It leaves out
// those whose type:path is in excepted.
func (c *peerComparer) compare(own mta.Setup, excepted []string, peers []*site.Member) []unsharedTable {
	var unshared []unsharedTable
	for _, peer := range peers {
		candidates := findUnshared(own, peer)
		candidates = slices.DeleteFunc(candidates, func(u unsharedTable) bool { return slices.Contains(excepted, u.local) })
		if len(candidates) == 0 || !c.hostCommonDomain(own, peer.Setup) {
			continue
		}
		for _, candidate := range candidates {
			isListed := slices.ContainsFunc(unshared, func(u unsharedTable) bool { return u.local == candidate.local })
			if !isListed {
				unshared = append(unshared, candidate)
			}
		}
	}
	return unshared
}

// comparedParameters are those that the catalog gives a role, and the restrictions of smtpd(8).
func comparedParameters() []string {
	parameters := catalog.Parameters(func(entry catalog.Entry) bool { return entry.Role != catalog.Other })
	for _, list := range restriction.Lists() {
		parameters = append(parameters, list.Parameter)
	}
	return parameters
}

// findUnshared applies the conditions 1 and 3 to one peer.
func findUnshared(own mta.Setup, peer *site.Member) []unsharedTable {
	parameters := comparedParameters()
	var used []string
	for _, parameter := range parameters {
		used = append(used, own.RaftTablesOf(parameter)...)
	}

	var unshared []unsharedTable
	for _, parameter := range parameters {
		if len(used) > 0 && !decidesRecipients(parameter) {
			continue
		}
		missing := slices.DeleteFunc(peer.RaftTablesOf(parameter), func(name string) bool { return slices.Contains(used, name) })
		files := localFilesOnlyIn(own, peer.Setup, parameter)
		for i, raftTable := range missing {
			// A migration names a table after its file, perhaps with a prefix. Without such a name, only the order can pair the two.
			position := slices.IndexFunc(files, func(file string) bool { return strings.HasSuffix(raftTable, migration.DefaultTableName(file)) })
			if position < 0 && len(used) == 0 && len(files) == len(missing) {
				position = i
			}
			if position >= 0 {
				unshared = append(unshared, unsharedTable{parameter: parameter, local: files[position], raftTable: raftTable, peer: peer.Name})
			}
		}
	}
	return unshared
}

// decidesRecipients reports whether a parameter lists virtual addresses or domains. Local aliases often belong to one host.
func decidesRecipients(parameter string) bool {
	role := catalog.Named(parameter).Role
	return parameter != "local_recipient_maps" && (role == catalog.Aliases || role == catalog.Recipients || role == catalog.Domains)
}

// localFilesOnlyIn returns the type:path of the files that an instance reads for a parameter, unless the peer has them there too.
func localFilesOnlyIn(own, peer mta.Setup, parameter string) []string {
	ofPeer := tableFileNames(peer, parameter)
	return slices.DeleteFunc(localFiles(own, parameter), func(file string) bool { return slices.Contains(ofPeer, migration.DefaultTableName(file)) })
}

// localFiles returns the type:path of the files that an instance reads for a parameter, except those that stand for raft tables.
func localFiles(setup mta.Setup, parameter string) []string {
	var files []string
	for _, word := range maincf.TableWords(setup.Config.Value(parameter)) {
		table := word.Text
		isRaftTable := setup.RaftTableBehind("proxy:"+table) != ""
		if isTableFile(table) && !isRaftTable {
			files = append(files, table)
		}
	}
	return files
}

// tableFileNames returns the names of the files behind the tables in a parameter, without their directories.
func tableFileNames(setup mta.Setup, parameter string) []string {
	var names []string
	for _, word := range maincf.TableWords(setup.Config.Value(parameter)) {
		if strings.Contains(word.Text, ":/") {
			names = append(names, migration.DefaultTableName(word.Text))
		}
	}
	return names
}

// isTableFile reports whether a table has its entries in a file, as opposed to a server or its own name.
func isTableFile(table string) bool {
	typ, path, _ := strings.Cut(table, ":")
	return adoptedfile.HasSourceText(typ) && filepath.IsAbs(path)
}
