package adopt

import (
	"context"
	"fmt"
	"slices"
	"unicode/utf8"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
	"postraft/proxy"
)

// Load reads the content of the tables. A table stays as it is if its content cannot be read or verified, or is private.
func (p *Plan) Load(ctx context.Context, postfix proxy.Postfix) error {
	for _, t := range p.Tables {
		if t.Cache || t.StaysBecause != "" {
			continue
		}
		source, err := load(ctx, postfix, t.Name, p.Settings.UTF8())
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && isServerTable(t.Name):
			t.exclude(onServer, helpPassthrough)
			t.Notes = append(t.Notes, err.Error())
		case err != nil:
			t.exclude(fmt.Sprintf("its entries cannot be read: %v", err), "")
		default:
			t.Source = source
			p.decideByContent(t)
			if t.Raft != "" {
				p.chooseForm(t)
			}
		}
	}
	return nil
}

// decideByContent excludes a loaded table that must not become a raft table.
func (p *Plan) decideByContent(t *Table) {
	whyPrivate := p.whyPrivate(t)
	t.Source.Private = whyPrivate != ""
	switch {
	case p.gainsRules(t):
		t.exclude("Postfix skips its rules with $number here, but would use them behind proxy:",
			"remove these rules, or write proxy: before the table if they should route mail")
	case t.Source.Private && !t.chosenByName:
		t.exclude("private: "+whyPrivate,
			fmt.Sprintf("every Postfix process can look up a raft table; to share it anyway, use --only %s", t.Name))
	case t.Source.Kind == SourceServer && t.Source.Entries == 0:
		t.exclude("the server returns no entries, so there is nothing to verify",
			fmt.Sprintf("to see whether Postfix finds any, run: postraft source check %s", t.Name))
	case t.Source.Kind == SourceServer:
		t.Notes = append(t.Notes, t.Source.notices...)
	case t.Source.note != "":
		t.Notes = append(t.Notes, t.Source.note)
	}
}

// TotalBytes returns the size of the content of all shared tables.
func (p *Plan) TotalBytes() (bytes int64) {
	for _, t := range p.Shared() {
		if t.Source != nil {
			bytes += t.Source.Bytes
		}
	}
	return bytes
}

// ExcludeAliased excludes tables for which the agent already answers from a raft table, because of an alias in
// postraft.cf.
func (p *Plan) ExcludeAliased(aliases []api.Alias) {
	for _, a := range aliases {
		t := p.byName[a.Name]
		if t == nil || t.Raft == "" {
			continue
		}
		if all, _ := t.Proxied(); all {
			t.exclude("the agent serves it from the raft table "+a.Table+" already, through an alias", "")
		}
	}
}

// setStates sets the State of each shared table.
func (p *Plan) setStates(ctx context.Context, agent *client.Client) error {
	list, err := agent.Tables(ctx)
	if err != nil {
		return err
	}
	for _, t := range p.Shared() {
		i := slices.IndexFunc(list, func(info fsm.TableInfo) bool { return info.Name == t.Raft })
		typ := dict.TypeHash
		if dict.IsPattern(t.Name.Type) {
			typ = t.Name.Type
		}
		switch {
		case i < 0:
			t.State = Absent
			continue
		case list[i].Type != typ:
			t.State = OtherType
			t.Notes = append(t.Notes, fmt.Sprintf("the raft table %s is of type %s", t.Raft, list[i].Type))
			continue
		case t.Cache:
			t.State = Equal
			continue
		case t.Source == nil:
			t.State = Differs
			continue
		}
		opts := tables.ImportOptions{Type: typ, DryRun: true, Force: true}
		t.Counts, err = agent.Import(ctx, t.Raft, opts, t.Source.all)
		if err != nil {
			return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.Raft, err)
		}
		t.State = Equal
		if t.Counts.Added+t.Counts.Changed+t.Counts.Removed > 0 {
			t.State = Differs
		}
	}
	return nil
}

// cacheLife is the expire-after of shared caches. It is longer than the default lifetime of any cache entry in Postfix:
// the longest is smtp_sasl_auth_cache_time with 90 days.
const cacheLife = 92 * dict.Day

// Import creates the raft tables. Call Compare first. Import changes nothing if CheckConflicts fails.
func (p *Plan) Import(ctx context.Context, agent *client.Client) error {
	if err := p.CheckConflicts(); err != nil {
		return err
	}
	for _, t := range p.Shared() {
		var err error
		switch {
		case t.IsKept():
			continue
		case t.Cache && t.State == Absent:
			err = agent.ChangeTable(ctx, &fsm.Create{Table: t.Raft, Type: dict.TypeHash, MustNotExist: true,
				Settings: dict.Settings{ExpireAfter: cacheLife}})
		case !t.Cache:
			err = p.importEntries(ctx, agent, t)
		}
		if err != nil {
			e := *api.ForOperator(err)
			e.Text = fmt.Sprintf("import %s into the raft table %s: %s", t.Name, t.Raft, e.Text)
			return &e
		}
		t.State = Equal
	}
	return nil
}

// importEntries fills the raft table of t. Older agents and nodes refuse notes, and those of version 1.0 the setting NoUTF8.
// The table then goes without notes, and without the setting if it does not need it.
func (p *Plan) importEntries(ctx context.Context, agent *client.Client, t *Table) (err error) {
	opts := tables.ImportOptions{Type: t.Source.Type, Force: true}
	if t.State == Absent || p.Options.Replace { // else other relays may rely on how the keys are folded
		opts.UTF8, opts.NoUTF8 = !t.Source.noUTF8, t.Source.noUTF8
	}
	// A table that another relay has adopted may have newer notes than this file.
	if t.State != Equal && !p.Options.NoNotes {
		opts.Annotations = t.Source.comments
	}
	t.Counts, err = agent.Import(ctx, t.Raft, opts, t.Source.all)
	if len(opts.Annotations) > 0 && mayNeedUpgrade(err) {
		opts.Annotations = nil
		t.Notes = append(t.Notes, "its comments did not become notes, because a node runs an earlier version; after the upgrade, "+
			"add them with: postraft table import --merge --notes")
		t.Counts, err = agent.Import(ctx, t.Raft, opts, t.Source.all)
	}
	if !opts.NoUTF8 || !mayNeedUpgrade(err) || t.Source.needsNoUTF8() {
		return err
	}
	opts.NoUTF8 = false
	t.Notes = append(t.Notes, "the raft table accepts only UTF-8, because a node runs version 1.0; after the upgrade, change that with: "+
		"postraft table import --no-utf8")
	t.Counts, err = agent.Import(ctx, t.Raft, opts, t.Source.all)
	return err
}

// mayNeedUpgrade reports whether an error is of the kind with which an older agent or cluster refuses a feature. err may be nil.
func mayNeedUpgrade(err error) bool {
	return api.HasKind(err, api.Refused) || api.HasKind(err, api.Config)
}

// needsNoUTF8 reports whether a key is not ASCII, or a value is not UTF-8.
func (s *Source) needsNoUTF8() bool {
	for key, value := range s.all {
		if slices.ContainsFunc(key, func(c byte) bool { return c >= utf8.RuneSelf }) || !utf8.Valid(value) {
			return true
		}
	}
	return false
}
