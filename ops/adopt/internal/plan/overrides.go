package plan

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/lagfilter"
)

// This file gives a mirror to the one program that needs it, while main.cf has proxy:raft: for all others.
//
// smtpd(8) must not decide about a recipient from a mirror, which lags and cannot report a temporary failure. But it shares its
// tables with programs that cannot use proxymap(8). Those get the same list, with mirrors in place of the raft tables:
//
//	main.cf:    virtual_mailbox_maps = proxy:raft:boxes
//	master.cf:  virtual unix - n n - - virtual -o virtual_mailbox_maps=hash:/var/lib/postraft-mirrors/boxes
//
// In the same way, local(8) gets an override of alias_maps, and fast_flush_domains replaces $relay_domains. local(8) and virtual(8) also get
// a delivery status filter that defers mail while their mirror lags.
//
// Each such value is an override. Overrides are derived again on every run, so a table that was added to main.cf reaches them too. The
// value of a parameter is the first of these that exists:
//
//  1. an override that was derived earlier in this run
//  2. its value with the names of the raft tables
//  3. its value before the migration

// An override is a value that a migration derives for a parameter.
type override struct {
	parameter *observe.Parameter
	value     string // unexpanded
}

// inMainCF stands in for the name of a service where a parameter of main.cf is meant.
const inMainCF = ""

// An overrider derives the overrides that the mirrors need.
type overrider struct {
	plan     *Plan
	renamed  map[*observe.Parameter]string // the unexpanded values of the parameters whose tables were replaced
	mirrored []*Table                      // the tables that have a mirror

	// These are the results.
	overrides []override
	proxied   observe.Approvals // gets the tables that the overrides look up through proxymap(8)
}

// addOverrides derives the overrides, and stores them in values, which has the parameters whose tables were replaced. Each one that changes
// its parameter is recorded as an assignment, so that a later run can undo it.
func (b *builder) addOverrides(values map[*observe.Parameter]string) {
	o := &overrider{plan: b.plan, renamed: values, proxied: b.wanted.Proxied}
	o.derive()
	o.keepAliasDatabase(b.wanted.Replacements)

	var assignments []migration.Assignment
	for _, derived := range o.overrides {
		parameter := derived.parameter
		before := cmp.Or(values[parameter], parameter.Raw)
		if observe.IsSameList(derived.value, before) {
			continue
		}
		values[parameter] = derived.value
		assignments = append(assignments, migration.Assignment{
			Parameter: parameter.String(),
			Value:     derived.value,
			Before:    before,
			IsNew:     b.plan.Settings.ByName[parameter.String()] == nil,
		})
	}
	b.wanted.Record.Assignments = assignments
}

// derive adds the overrides for fast_flush_domains, local(8) and virtual(8), and those for the stamps of body_checks (see stamps.go).
func (o *overrider) derive() {
	for _, t := range o.plan.Tables {
		if t.Mirror != "" {
			o.mirrored = append(o.mirrored, t)
		}
	}

	o.addBodyStamps()
	o.overrideWithMirrors(inMainCF, "fast_flush_domains")
	for _, service := range o.plan.Settings.Services {
		param := service.RecipientList()
		if param == "" {
			continue // The service is neither local(8) nor virtual(8).
		}
		tables := maincf.Names(o.overrideWithMirrors(service.Name, param))
		for _, t := range o.mirrored {
			if tables[t.Mirror] {
				o.addLagFilter(service, t)
			}
		}
	}
}

// overrideWithMirrors gives a parameter, for one service or inMainCF, a list that has mirrors in place of the raft tables. It returns the
// expanded list. Words without a raft table keep their $name, so that the value suits every relay.
func (o *overrider) overrideWithMirrors(service, param string) string {
	words := dict.Words(o.rawValue(o.parameterOf(service, param)))
	isChanged := false
	for i, word := range words {
		expanded := o.expand(service, word)
		mirrored := o.withMirrors(expanded)
		if service == inMainCF {
			mirrored = o.plan.withoutPrefixes(mirrored) // The commands that read this list cannot reach proxymap(8).
		}
		if mirrored != expanded {
			words[i] = strings.ReplaceAll(observe.WithCommas(mirrored), "$", "$$")
			isChanged = true
		}
	}
	value := strings.Join(words, ",")
	if isChanged {
		own := &observe.Parameter{Service: service, Name: param}
		o.set(o.plan.Settings.Parameter(own.String()), value)
	}
	return o.expand(service, value)
}

// withMirrors returns an expanded value with mirrors in place of the raft tables that have one.
func (o *overrider) withMirrors(value string) string {
	var replacements []maincf.Replacement
	for _, word := range maincf.TableWords(value) {
		i := slices.IndexFunc(o.mirrored, func(t *Table) bool { return "proxy:"+word.Text == observe.RaftPrefix+t.AnsweredBy() })
		if i < 0 {
			continue
		}
		name := o.mirrored[i].Mirror
		if isListMember(value, word.Text) {
			// In a plain list, there is room for the stamp that makes Postfix notice a change of the mirror.
			name = o.plan.stampedMirror(o.mirrored[i])
		}
		replacements = append(replacements, maincf.Replacement{From: word.From, To: word.To, Text: name})
	}
	return maincf.Replace(value, replacements)
}

// addLagFilter makes local(8) or virtual(8) defer mail while the mirror of a table lags. The site's own filters stay first, so they keep
// their effect.
func (o *overrider) addLagFilter(service observe.Service, t *Table) {
	raftTable := t.AnsweredBy()
	if service.Command() != "local" {
		o.appendFilter(service, lagfilter.ForMailboxTable(raftTable), lagfilter.Query(raftTable))
		return
	}
	proxied := observe.RaftPrefix + raftTable
	o.appendFilter(service, lagfilter.ForAliases(t.Mirror, proxied), proxied)
	if o.expand(service.Name, "$recipient_delimiter") != "" {
		o.appendFilter(service, lagfilter.ForExtendedAliases(raftTable), lagfilter.Query(raftTable))
	}
}

// appendFilter gives a service a delivery status filter unless it has it, and approves the proxied table that the filter looks up.
func (o *overrider) appendFilter(service observe.Service, filter, proxied string) {
	o.proxied.Add("proxy_read_maps", proxied)
	parameter := o.parameterOf(service.Name, service.Command()+"_delivery_status_filter")
	present := lagfilter.RemoveUnconditional(o.rawValue(parameter))
	switch {
	case present == "":
		o.set(parameter, filter)
	case !strings.Contains(observe.WithCommas(present), observe.WithCommas(filter)):
		o.set(parameter, present+", "+filter)
	}
}

// parameterOf returns a parameter as a service sees it: from its option in master.cf, or else from main.cf.
func (o *overrider) parameterOf(service, param string) *observe.Parameter {
	settings := o.plan.Settings
	return cmp.Or(settings.ByName[service+"/"+param], settings.Parameter(param))
}

// rawValue returns the unexpanded value of a parameter after all changes so far.
func (o *overrider) rawValue(parameter *observe.Parameter) string {
	for _, derived := range o.overrides {
		if derived.parameter == parameter {
			return derived.value
		}
	}
	return cmp.Or(o.renamed[parameter], parameter.Raw)
}

// expand replaces the references in a text as a service would after the changes. It returns an invalid text unchanged.
func (o *overrider) expand(service, text string) string {
	expansion, err := maincf.ExpandValue(text, func(param string) (string, bool) {
		return o.rawValue(o.parameterOf(service, param)), true
	})
	if err != nil {
		return text
	}
	return expansion.Text
}

// set adds an override, in place of an earlier one for the same parameter.
func (o *overrider) set(parameter *observe.Parameter, value string) {
	// The names are compared, because a parameter that master.cf still lacks is a new value each time that it is looked up.
	o.overrides = slices.DeleteFunc(o.overrides, func(earlier override) bool { return earlier.parameter.String() == parameter.String() })
	o.overrides = append(o.overrides, override{parameter: parameter, value: value})
}
