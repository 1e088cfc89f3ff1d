package plan

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/verify"
	"postraft/proxy/postcmd"
)

// Some decisions need the content of a table, above all whether it is secret. Every Postfix process can look up a raft table, and every
// node stores it. A table that is secret on this host is therefore migrated only if the operator names it, or the cluster has it already.

// Load reads the content of the tables. A table stays as it is if its content cannot be read or verified, or is private.
func (p *Plan) Load(ctx context.Context, postfix postcmd.Postfix) error {
	p.LoadedAt = time.Now()
	refused := refusedLogins{}
	for _, t := range p.Tables {
		if t.SkipsEntries || t.StaysBecause != "" {
			continue
		}
		if p.keepsFallback(t) {
			t.exclude(onServer, "")
			continue
		}
		source, err := refused.load(ctx, postfix, p.Settings, t.Name)
		if err == nil && source.Kind == load.SourceServer {
			err = p.checkHonoured(ctx, t.Name, source)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && load.IsServerTable(t.Name):
			p.excludeUnreadable(t, err)
		case err != nil:
			t.exclude(fmt.Sprintf("its entries cannot be read: %v", err), "")
		default:
			t.Source = source
			if t.HasOriginalFile() && p.IsToBeWatched(t) {
				t.keepInUse()
			}
			p.decideByContent(t)
			if t.RaftTable != "" && t.WatchedFor == "" {
				p.chooseMirror(t)
			}
		}
	}
	p.recoverOriginals(ctx, postfix, refused)
	if err := p.chooseSources(ctx, postfix); err != nil {
		return err
	}
	p.planFallbacks()
	p.tryServers(ctx)
	p.planFallbacks()
	for _, t := range p.Tables {
		t.noteWhyNoSource()
	}
	return p.checkFallbackNames()
}

var errNotHonoured = errors.New("a source would not honour all its settings")

// checkHonoured returns an error unless the agent is known to honour every setting of an SQL or LDAP table. Equal answers do not show
// that, because the next row may be the first to depend on a setting.
func (p *Plan) checkHonoured(ctx context.Context, table dict.Name, source *load.Source) error {
	if len(source.Deviations) > 0 {
		return fmt.Errorf("%w: %s", errNotHonoured, strings.Join(source.Deviations, "; "))
	}
	agentUser, err := p.Observed.Agent.User()
	if err != nil {
		return nil // Without an agent, this is only a preview.
	}
	for _, path := range load.DomainFiles(table) {
		if mayRead, err := agentUser.May(ctx, observe.MayRead, path); err == nil && !mayRead {
			return fmt.Errorf("%w: the agent's user %s cannot read %s, which domain names", errNotHonoured, agentUser.Name, path)
		}
	}
	return nil
}

// noteWhyNoSource says why a table stays on its server. If it has a fallback copy, the operator is referred to "postraft source check" for
// the faults of its query. That command does not know in which parameters the table is used.
func (t *Table) noteWhyNoSource() {
	switch {
	case t.Fallback == nil && t.whyNoSource != nil, errors.Is(t.whyNoSource, errNotHonoured):
		t.AddNote(t.whyNoSource.Error())
	case t.Fallback != nil && !t.hasReplaceableUse():
		t.AddNote(fmt.Sprintf("no source in %s: %s", t.Uses[0].Parameter, t.Uses[0].StaysBecause))
	}
}

// decideByContent excludes a loaded table that must not become a raft table.
func (p *Plan) decideByContent(t *Table) {
	whyPrivate := p.whyPrivate(t)
	t.Source.Private = whyPrivate != ""
	switch {
	case p.gainsRules(t):
		t.exclude("Postfix skips its rules with $number here, but would use them behind proxy:",
			"remove these rules, or write proxy: before the table if they should route mail")
	case t.Source.Private && !t.isNamedByOperator() && !p.Observed.Agent.HasTable(t.RaftTable):
		t.exclude("private: "+whyPrivate, fmt.Sprintf("every Postfix process can look up a raft table; to share it anyway, "+
			"use --only %s, or --watch instead if a program writes it", t.Name))
	case t.Source.Kind == load.SourceServer && t.Source.Entries == 0 && !p.clusterHasSource(t):
		t.exclude("the server returns no entries, so there is nothing to verify",
			fmt.Sprintf("to see whether Postfix finds any, run: postraft source check %s", t.Name))
	case t.Source.Kind == load.SourceServer:
		t.Notes = append(t.Notes, t.Source.Notices...)
	case t.Source.TextMismatch != nil:
		t.AddAdvice(describeTextMismatch(t))
	case t.Source.Note != "":
		t.Notes = append(t.Notes, t.Source.Note)
	}
}

// describeTextMismatch tells the operator in which keys the text of a table differs from the database that is imported.
func describeTextMismatch(t *Table) string {
	var differences []string
	list := func(label string, keys []string) {
		if len(keys) > 0 {
			differences = append(differences, label+": "+verify.Abridge(keys))
		}
	}
	list("only in the text", t.Source.TextMismatch.Added)
	list("only in the database", t.Source.TextMismatch.Deleted)
	list("with different values", t.Source.TextMismatch.Changed)
	return fmt.Sprintf("%s does not match its database (%s); the raft table gets the entries of the database, which Postfix uses; "+
		"to import the text instead, first run: %s %s", t.Name.Map, strings.Join(differences, "; "), t.Source.Builder(), t.Name)
}

// isNamedByOperator reports whether --only or --watch names the table itself.
func (t *Table) isNamedByOperator() bool {
	return t.chosenByName || t.WatchedFor != ""
}

// The permission bits for users who are neither the owner nor in the group.
const (
	othersMayRead   = 0o004
	othersMaySearch = 0o001
)

// whyPrivate returns why a loaded table must be treated as secret, or "" if it need not be.
func (p *Plan) whyPrivate(t *Table) string {
	if t.HasPasswords() {
		return "Postfix looks up passwords in it"
	}
	if t.Source.Kind == load.SourceServer {
		return "" // Its file is protected because of the server's password, not because of the entries.
	}

	return p.whyHidden(t.Source.File, t.Name.Map, t.Name.Map+dict.DatabaseSuffix(t.Name.Type))
}

// whyHidden returns why other users cannot read one of the files of a table, or "" if they can read all. Protecting either the text or the
// database shows the intention.
func (p *Plan) whyHidden(paths ...string) string {
	for _, path := range paths {
		if why := whyUnreadable(path, p.Settings.Dir()); why != "" {
			return why
		}
	}
	return ""
}

// PrivateOriginal returns the file that Postfix has read for a table before its migration, if that is private. Otherwise it returns "".
func (p *Plan) PrivateOriginal(t *Table) string {
	original := t.Name
	if t.MigratedTo != "" {
		_, original = p.FindRaftTableAndOriginal(dict.RaftType + ":" + t.MigratedTo)
	}
	path := original.Map + dict.DatabaseSuffix(original.Type)
	isPrivate := t.HasPasswords() || p.whyHidden(original.Map, path) != ""
	if !isPrivate || load.IsServerTable(original) {
		return ""
	}
	return path
}

// whyUnreadable returns why other users cannot read an existing file, or "" if they can.
//
// The directories on the way to main.cf are disregarded. If one of them is closed, it hides the whole instance, and says nothing
// about a particular table.
func whyUnreadable(path, configDir string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	if info.Mode()&othersMayRead == 0 {
		return "other users cannot read " + path
	}

	// A symbolic link may be in a closed directory, or lead into one.
	for _, path := range []string{path, resolveLinks(path)} {
		for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			info, err := os.Stat(dir)
			holdsMainCF := strings.HasPrefix(resolveLinks(configDir)+"/", resolveLinks(dir)+"/")
			if err == nil && info.Mode()&othersMaySearch == 0 && !holdsMainCF {
				return fmt.Sprintf("other users cannot access %s", dir)
			}
		}
	}
	return ""
}

// resolveLinks returns a path without symbolic links, or the path itself if it cannot be resolved.
func resolveLinks(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path
	}
	return resolved
}

// gainsRules reports whether Postfix skips rules of a loaded table that it would use behind "proxy:", as it does before 3.11.
func (p *Plan) gainsRules(t *Table) bool {
	hasSubstitutions := t.Source.Rules != nil && t.Source.Rules.Substitutes()
	if !hasSubstitutions || postcmd.AtLeast(p.Settings.Value("mail_version"), 3, 11) {
		return false
	}
	return slices.ContainsFunc(t.Uses, func(u *Use) bool {
		becomesProxied := !u.Proxied && u.StaysBecause == "" && !u.NamesMirror()
		return u.SkipsSubstitutions && becomesProxied
	})
}
