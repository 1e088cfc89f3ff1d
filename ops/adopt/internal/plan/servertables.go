package plan

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/host/fsutil"
	"postraft/ops/source"
)

// A migration can replace an SQL or LDAP table, the original, with a source: a raft table that is synchronized from the same server. That is
// a few seconds old, so the agent needs it only while the server fails. Otherwise it looks each key up in the original, through Postfix's
// own proxymap(8).
//
// That program opens only the tables that proxy_read_maps approves, and main.cf no longer names the original anywhere else. This file
// therefore adds it to that parameter, without which the raft table answers alone:
//
//	virtual_alias_maps = proxy:raft:alias
//	proxy_read_maps = ... proxy:mysql:/etc/postfix/alias.cf

// Originals returns the SQL and LDAP tables that this relay's sources replace, by raft table. tables are those that this run migrates.
func (p *Plan) Originals(tables []*Table) map[string]dict.Name {
	originals := map[string]dict.Name{}
	// The settings of each earlier source are in a file that is named after Postfix's, such as alias.cf.postraft after alias.cf.
	for _, file := range p.ActiveCFCopies() {
		originals[file.RaftTable] = dict.Name{Type: file.Name.Type, Map: strings.TrimSuffix(file.Name.Map, source.CopySuffix)}
	}
	for _, t := range tables {
		if t.NeedsSource() {
			originals[t.RaftTable] = t.Name
		}
	}
	return originals
}

// approveOriginals approves the originals of new and earlier sources, or says what is in the way.
func (b *builder) approveOriginals(tables []*Table) {
	p := b.plan
	originals := p.Originals(tables)
	for _, raftTable := range slices.Sorted(maps.Keys(originals)) {
		original := originals[raftTable]
		if why := p.obstacleToOriginal(original); why != "" {
			b.wanted.addAdvice(fmt.Sprintf("mail for a new address in %s is rejected until the next sync, because Postfix cannot ask "+
				"its server: %s", raftTable, why))
			continue
		}
		if p.proxyReadMapsInMasterCF() == nil {
			b.approve(original.String())
		}
	}
	if slices.ContainsFunc(tables, (*Table).NeedsSource) {
		b.wanted.Notes = append(b.wanted.Notes, "Postfix gets the server's answers, and those of a source's raft table while the server fails; "+
			"the setting no_confirmation turns that off")
	}
	if slices.ContainsFunc(tables, (*Table).hasSourceIgnoringAccents) {
		b.wanted.addAdvice("the database ignores accents, so josé@ finds jose@, but only while the server answers")
	}
}

// proxyReadMapsInMasterCF returns the option with which master.cf overrides proxy_read_maps, or nil:
//
//	proxymap unix - - n - - proxymap -o proxy_read_maps=...
//
// An entry in main.cf would then have no effect. A migration does not edit such an option, so the operator has to.
func (p *Plan) proxyReadMapsInMasterCF() *observe.Parameter {
	return p.Settings.ByName[p.Settings.Value("proxymap_service_name")+"/unix/"+baseline.ReadApprovals]
}

// obstacleToOriginal returns why proxymap(8) could not use an original, with the remedy. It returns "" if nothing is known to be in the way.
func (p *Plan) obstacleToOriginal(original dict.Name) string {
	if list := p.proxyReadMapsInMasterCF(); list != nil && !strings.Contains(list.Raw, "proxy:"+original.String()) {
		return fmt.Sprintf("add proxy:%s to the options %s in master.cf, and reload Postfix", original, baseline.ReadApprovals)
	}
	if fsutil.IsMissing(original.Map) {
		return fmt.Sprintf("restore %s, and repeat this command", original.Map)
	}
	if p.wasProxied(original) {
		return ""
	}
	if p.Settings.IsChrooted(p.Settings.Proxymap()) {
		return "proxymap(8) cannot open its file in the chroot jail; turn that off for its services in master.cf, and repeat this command"
	}
	for dir := filepath.Dir(original.Map); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if lacksPermission(p.mailOwner(), dir, othersMaySearch) {
			return fmt.Sprintf("proxymap(8) must enter %s as the user %s; allow that to its group, and repeat this command", dir, p.mailOwner())
		}
	}
	return p.fileObstacle(original)
}

// wasProxied reports whether Postfix has used a table through proxymap(8) until its migration.
func (p *Plan) wasProxied(original dict.Name) bool {
	if t := findTable(p.Tables, original.String()); t != nil && t.IsProxied() {
		return true
	}
	return slices.ContainsFunc(p.Record.ActiveReplacements(), func(replacement migration.Replacement) bool {
		expanded, _ := p.Settings.Expand(replacement.Original)
		return expanded == "proxy:"+original.String()
	})
}

// adviseOfLaggingSources is for a migration in which the operator edits main.cf. The agent then does not know the originals.
func (b *builder) adviseOfLaggingSources(tables []*Table) {
	b.wanted.Notes = append(b.wanted.Notes, "after a migration by hand, mail for a new address is rejected until the next sync; "+
		"postraft adopt --apply --repair makes Postfix ask the server first")
	if slices.ContainsFunc(tables, (*Table).hasSourceIgnoringAccents) {
		b.wanted.addAdvice("the database ignores accents, but raft tables do not, so after a migration by hand josé@ no longer finds jose@")
	}
}

func (t *Table) hasSourceIgnoringAccents() bool {
	return t.NeedsSource() && t.Source.IgnoresAccents
}
