package plan

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/source"
)

// This file decides which tables get a fallback copy, and under which name. An SQL or LDAP table is migrated in one of two ways:
//
//   - It becomes a source. A raft table is synchronized from it, and answers all lookups.
//   - It stays on its server, and gets a fallback copy: a raft table that answers only while that server fails.
//
// In the second case, main.cf keeps the table's name, with proxy: in front (proxyprefix.go), and the agent gets a setting:
//
//	source = fallback.alias.3f9c01=fallback:mysql:/etc/postfix/alias.cf
//
// The digest in that name depends on the query, the hosts and the path. So relays share a copy only if those are equal, without asking
// each other. The migration record lists the copies of earlier runs. They keep their names after an edit of the file, because a copy
// with a new name would be empty until its server works.

// fallbackPrefix starts the name of a copy, unless the operator has chosen one.
const fallbackPrefix = "fallback."

// A Fallback is the fallback copy of one table.
type Fallback struct {
	RaftTable string

	// Source has the text for the agent's copy of Postfix's .cf file. That text is empty if the file cannot be read now.
	Source source.Source
}

func (f Fallback) setting() observe.AgentSetting {
	return observe.AgentSetting{Name: "source", Value: f.RaftTable + "=" + f.Source.String()}
}

// HasRecordedFallback reports whether an earlier run has given a table a copy.
func (p *Plan) HasRecordedFallback(t *Table) bool {
	return p.Record.Fallbacks[t.Name.String()] != ""
}

// recordedFallback returns the copy that an earlier run has given a table.
func recordedFallback(record *migration.Record, table string) (Fallback, bool) {
	raft := record.Fallbacks[table]
	from, err := source.Parse("fallback:" + table)
	return Fallback{RaftTable: raft, Source: from}, raft != "" && err == nil
}

// WithdrawFallback leaves a table as it is, because the agent cannot fill its fallback copy. It returns a note for the operator.
func (p *Plan) WithdrawFallback(t *Table, cause error) string {
	t.whyNoFallback = "it gets no fallback copy, because " + explainUnfillable(api.Classify(cause))
	t.Fallback = nil
	t.AddNote(t.whyNoFallback)
	return t.Name.String() + ": " + t.whyNoFallback
}

// explainUnfillable says why the agent has failed to fill a copy, and what the operator can do.
func explainUnfillable(failure *api.Error) string {
	switch {
	case failure.Kind == api.Full:
		return fmt.Sprintf("that does not fit into the agent's memory: %s; "+
			"raise max_memory or max_table_bytes, and repeat this command", failure.Text)
	case failure.Kind == api.Config && failure.Next != "":
		return fmt.Sprintf("the agent cannot use the table as it is: %s; %s", failure.Text, failure.Next)
	default:
		return fmt.Sprintf("the agent cannot read its server: %s; "+
			"let the agent's user log in as Postfix does, and repeat this command", failure.Text)
	}
}

// mayGetFallback reports whether a table is of a kind that can have a copy. A migration by hand sets none up.
func (p *Plan) mayGetFallback(t *Table) bool {
	return p.Options.Apply && load.IsServerTable(t.Name)
}

// canAddFallbacks reports whether this run can configure new copies: the agent must support them, and its "source" setting must be editable.
func (p *Plan) canAddFallbacks() bool {
	return p.Options.Apply && p.Observed.Agent.Err == nil && p.Observed.Agent.WhyReadOnly("source") == ""
}

// planFallbacks sets the Fallback of each table. It is called again whenever a table may have been excluded.
func (p *Plan) planFallbacks() {
	for _, t := range p.Tables {
		t.Fallback = nil
		if !p.mayGetFallback(t) || !p.wantsFallback(t) {
			continue
		}
		uses, obstacles := p.usesOfFallback(t)
		for _, obstacle := range obstacles {
			t.AddAdvice(obstacle)
		}
		if len(uses) > 0 {
			p.assignFallback(t)
		}
	}
}

// wantsFallback reports whether the options of this run and of earlier runs select a table for a copy.
func (p *Plan) wantsFallback(t *Table) bool {
	name := t.Name.String()
	if p.hasTableAlias(t) || slices.Contains(p.Record.Excepted, name) || t.whyNoFallback != "" {
		return false
	}
	if _, hasFallback := recordedFallback(p.Record, name); hasFallback {
		return true // An existing copy stays, whichever tables this run is about.
	}
	isSelected := len(p.Options.Only) == 0 || t.isChosen
	return isSelected && p.canAddFallbacks() && !p.Options.Repair // A repair only restores what was there.
}

// hasTableAlias reports whether a raft table answers under the name of a table, or will after this run. A copy would never be used then.
func (p *Plan) hasTableAlias(t *Table) bool {
	name := t.Name.String()
	isInEffect := slices.ContainsFunc(p.Observed.Agent.Status.Aliases, func(alias api.Alias) bool { return alias.Name == name })
	isRecorded := p.Record.Aliases[name] != ""
	isPlanned := p.Options.Alias && t.RaftTable != ""
	return isInEffect || isRecorded || isPlanned
}

// assignFallback sets the Fallback of a table from its configuration file. If that fails, an existing copy stays as it is.
func (p *Plan) assignFallback(t *Table) {
	recorded, hasFallback := recordedFallback(p.Record, t.Name.String())
	planned, err := p.newFallback(t)
	switch {
	case err == nil:
		t.Fallback = &planned
	case hasFallback:
		t.Fallback = &recorded
		t.AddAdvice(fmt.Sprintf("its fallback copy keeps its settings: %v", err))
	default:
		t.AddAdvice(fmt.Sprintf("it gets no fallback copy: %v", err))
	}
}

// newFallback derives the copy of a table from its configuration file.
func (p *Plan) newFallback(t *Table) (Fallback, error) {
	from, err := source.NewFallback(t.Name, source.FallbackOptions{HasSecretValues: t.HasPasswords()})
	if err != nil {
		return Fallback{}, err
	}
	if err := checkBind(from); err != nil {
		return Fallback{}, err
	}
	name, err := p.fallbackName(t, from)
	return Fallback{RaftTable: name, Source: from}, err
}

// checkBind returns an error if an LDAP table logs in with SASL, which the agent cannot do.
func checkBind(from source.Source) error {
	if bind, _ := cfedit.ParseMain([]byte(from.Text)).Value("bind"); strings.EqualFold(bind, "sasl") {
		return errors.New("the agent cannot use bind = sasl; use bind = simple, with bind_dn and bind_pw")
	}
	return nil
}

// fallbackName returns the name of the raft table for a copy: that from --name, else that of an earlier run, else a generated one.
func (p *Plan) fallbackName(t *Table, from source.Source) (string, error) {
	if chosen := p.Options.Names[t.Name.String()]; chosen != "" && t.RaftTable == "" {
		return chosen, dict.CheckTableName(chosen)
	}
	if p.HasRecordedFallback(t) {
		return p.Record.Fallbacks[t.Name.String()], nil
	}
	described, err := from.FallbackCopy("")
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256([]byte(described.QueryDigest + described.Server + t.Name.Map))
	name := fmt.Sprintf("%s%.80s.%.3x", p.Options.Prefix+fallbackPrefix, candidateNames(t.Name)[0], digest)
	return name, dict.CheckTableName(name)
}

// checkFallbackNames returns an error if a copy would replace the entries of a raft table that is not a copy.
func (p *Plan) checkFallbackNames() error {
	for _, t := range p.Tables {
		name := t.Name.String()
		if t.Fallback == nil || t.Fallback.RaftTable != p.Options.Names[name] || t.Fallback.RaftTable == p.Record.Fallbacks[name] {
			continue
		}
		if p.Observed.Agent.HasTable(t.Fallback.RaftTable) {
			return api.Errorf(api.Usage, "--name %s: it gets a fallback copy, but the raft table %s exists", name, t.Fallback.RaftTable).
				Advise("choose another name")
		}
	}
	return nil
}

// addFallbacks adds the agent settings, record entries and prefixes for the planned copies, and marks the settings of obsolete copies for
// removal.
func (b *builder) addFallbacks() {
	p := b.plan
	record := b.wanted.Record
	clear(record.Fallbacks)
	hasNewFallback := false
	for _, t := range p.Tables {
		if t.Fallback == nil {
			continue
		}
		record.Fallbacks[t.Name.String()] = t.Fallback.RaftTable
		if setting := t.Fallback.setting(); !p.Observed.FileHas(p.Observed.Agent.SettingsFile(), setting) {
			b.wanted.addSetting(setting)
			hasNewFallback = true
		}
	}
	if hasNewFallback {
		b.wanted.Notes = append(b.wanted.Notes, "a fallback copy answers only while its server fails, "+
			"and is left out if the agent cannot log in or lacks the memory for it, which --apply tests before it changes Postfix; "+
			"to see why a table is not a source instead, run: postraft source check TYPE:FILE")
		b.wanted.addAdvice(p.verificationNotes()...)
	}
	for _, obsolete := range p.ObsoleteFallbacks() {
		b.wanted.ObsoleteSettings = append(b.wanted.ObsoleteSettings, obsolete.setting())
	}
	b.addProxyPrefixes()
}

// verificationNotes returns a note if the next server, and no table, rejects the recipients that a copy lacks.
func (p *Plan) verificationNotes() []string {
	verifies := slices.Contains(dict.Words(p.Settings.Value("smtpd_recipient_restrictions")), "reject_unverified_recipient")
	if !verifies || !strings.HasPrefix(p.Settings.Value("unverified_recipient_reject_code"), "5") {
		return nil
	}
	return []string{"while a fallback copy answers, address verification can reject an alias that was added since its last sync; " +
		"to defer its mail, set unverified_recipient_reject_code = 450"}
}

// ObsoleteFallbacks returns the recorded copies that neither the plan nor another instance of this host needs.
func (p *Plan) ObsoleteFallbacks() []Fallback {
	return unusedFallbacks(&p.Baseline, p.Tables)
}

// unusedFallbacks returns the recorded copies that belong neither to one of the given tables nor to another instance of this host.
func unusedFallbacks(base *baseline.Baseline, tables []*Table) []Fallback {
	var obsolete []Fallback
	for _, table := range slices.Sorted(maps.Keys(base.Record.Fallbacks)) {
		recorded, isValid := recordedFallback(base.Record, table)
		t := findTable(tables, table)
		isKept := t != nil && t.Fallback != nil && t.Fallback.RaftTable == recorded.RaftTable
		if isValid && !isKept && otherInstanceNeeding(base, recorded) == "" {
			obsolete = append(obsolete, recorded)
		}
	}
	return obsolete
}
