package plan

// A relay can learn of a new domain late: it may be cut off from the cluster or from its database, or smtpd(8) may remember an earlier
// answer. So if postraft serves a list of domains, a migration puts the defer lookup (package stale) before the restrictions that would
// reject the mail for such a domain:
//
//	before   smtpd_relay_restrictions = permit_mynetworks, reject_unauth_destination
//	after    smtpd_relay_restrictions = check_recipient_access proxy:raft:postraft.defer, permit_mynetworks, reject_unauth_destination
//
// The site's own words stay as they are. The lookup is recognized by its name, so the record of the migration need not list it.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/dict/stale"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/restriction"
)

// addDeferLookups returns edited with the values that get the defer lookup. edited has the new unexpanded values of some parameters in
// settings, and is not modified. The result depends on the tables that postraft serves, so call it after the steps that add tables to b.
func (b *builder) addDeferLookups(settings *observe.Settings, edited map[*observe.Parameter]string) map[*observe.Parameter]string {
	host := b.plan.Observed
	if host.RejectsStaleRecipients() || !b.servesDomains() {
		return edited
	}
	values := maps.Clone(edited)
	var changed []string
	for _, view := range smtpdViews(settings, values) {
		// A list that refers to another one may get the lookup through it, so the view is examined again after each change.
		for parameter := view.firstLackingLookup(); parameter != nil; parameter = view.firstLackingLookup() {
			values[parameter] = withDeferLookup(parameter, view.rawValue(parameter))
			changed = append(changed, parameter.String())
		}
	}
	if len(changed) == 0 {
		return edited
	}
	if host.DeferLookupObstacle != "" {
		b.wanted.addAdvice("the lookup that keeps mail for a new domain from bouncing was not added, because " + host.DeferLookupObstacle +
			"; then run: postraft adopt --apply --repair")
		return edited
	}
	b.wanted.AddsDeferLookup = true
	b.wanted.Reasons = append(b.wanted.Reasons, "a lookup is put before the restrictions in "+strings.Join(changed, " and ")+
		", so that mail for a new domain is deferred while this relay may have missed that domain; the restrictions stay as they are")
	return values
}

// withDeferLookup returns the unexpanded value of a parameter with the defer lookup at its head, separated like its other restrictions.
func withDeferLookup(parameter *observe.Parameter, value string) string {
	hasBlanks := strings.ContainsAny(value, " \t")
	switch {
	case parameter.Service != "" && !hasBlanks: // An option -o can have white space only within braces.
		return observe.WithCommas(restriction.DeferLookup) + "," + value
	case hasBlanks && !strings.Contains(value, ","):
		return restriction.DeferLookup + " " + value
	default:
		return restriction.DeferLookup + ", " + value
	}
}

// An smtpdView is the configuration as one smtpd(8) process sees it.
type smtpdView struct {
	settings *observe.Settings
	values   map[*observe.Parameter]string // the unexpanded values that differ from settings
	service  string                        // name/type in master.cf, or inMainCF
	stress   string                        // the value of $stress, which is "yes" while the service is overloaded
}

// smtpdViews returns the views of main.cf alone, and then those of each smtpd(8) service. They share the map of values.
func smtpdViews(settings *observe.Settings, values map[*observe.Parameter]string) []smtpdView {
	services := []string{inMainCF}
	for _, service := range settings.Services {
		if service.Command() == "smtpd" {
			services = append(services, service.Name)
		}
	}
	var views []smtpdView
	for _, service := range services {
		for _, stress := range []string{"", "yes"} {
			views = append(views, smtpdView{settings: settings, values: values, service: service, stress: stress})
		}
	}
	return views
}

// firstLackingLookup returns the first parameter that needs the defer lookup and lacks it, or nil.
func (v smtpdView) firstLackingLookup() *observe.Parameter {
	for _, name := range restriction.LackingDeferLookup(v.expandedValue) {
		if parameter := v.parameter(name); parameter != nil {
			return parameter
		}
	}
	return nil
}

// parameter returns the option -o of the service with a name, or else that parameter of main.cf. It returns nil if there is neither.
func (v smtpdView) parameter(name string) *observe.Parameter {
	return cmp.Or(v.settings.ByName[v.service+"/"+name], v.settings.ByName[name])
}

func (v smtpdView) rawValue(parameter *observe.Parameter) string {
	return cmp.Or(v.values[parameter], parameter.Raw)
}

func (v smtpdView) expandedValue(name string) string {
	rawValueOf := func(name string) (string, bool) {
		if name == "stress" {
			return v.stress, true
		}
		if parameter := v.parameter(name); parameter != nil {
			return v.rawValue(parameter), true
		}
		return v.settings.Unused[name], true
	}
	expansion, _ := maincf.ExpandValue("${"+name+"}", rawValueOf) // After an error, the text up to that point is all that is known.
	return expansion.Text
}

// servesDomains reports whether postraft answers for a table in a parameter such as relay_domains, once the migration is complete.
func (b *builder) servesDomains() bool {
	if slices.ContainsFunc(b.replaced, isDomainLookup) {
		return true
	}
	for _, t := range b.plan.Tables {
		isMigrated := t.MigratedTo != "" && !stale.IsLastTable(t.MigratedTo) // A last table is empty, so it lists no domain.
		hasFallback := b.wanted.Record.Fallbacks[t.Name.String()] != ""
		isServed := isMigrated || hasFallback || b.plan.hasTableAlias(t)
		if isServed && slices.ContainsFunc(t.Uses, isDomainLookup) {
			return true
		}
	}
	return false
}

// isDomainLookup reports whether Postfix looks up domains in a table. It may reach the table through another parameter, as with
// "virtual_alias_domains = $virtual_alias_maps".
func isDomainLookup(u *Use) bool {
	return slices.ContainsFunc(u.ReadThrough, func(parameter *observe.Parameter) bool {
		return catalog.Named(parameter.Name).Role == catalog.Domains
	})
}
