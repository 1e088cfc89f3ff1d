package plan

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/relay/adopted"
)

// This file gives a mirror to the one program that needs it, while main.cf has proxy:raft: for all others.
//
// smtpd(8) must not decide about a recipient from a mirror, which lags and cannot report a temporary failure. But it shares its
// tables with programs that cannot use proxymap(8). Those get a copy of the list, with mirrors in place of the raft tables:
//
//	main.cf:    virtual_mailbox_maps = proxy:raft:boxes
//	master.cf:  virtual unix - n n - - virtual -o virtual_mailbox_maps=hash:/var/lib/postraft-mirrors/boxes
//
// In the same way, local(8) gets its own alias_maps, and fast_flush_domains a copy of $relay_domains. The two delivery agents also get
// a filter that defers mail while their mirror lags; see package lagfilter.
//
// These settings are derived from main.cf on every run, so a repeated migration carries a newly added table over.

// A setting is a value that a migration gives to a place, besides replacing its tables.
type setting struct {
	place *observe.Place
	value string
}

// canGetOwnList reports whether the program that reads the place reader can get a mirror although the place origin, which names the
// table, gets proxy:raft:. The two are the same place, or reader refers to origin.
func canGetOwnList(reader, origin *observe.Place) bool {
	switch reader.Param {
	case "alias_maps", "virtual_mailbox_maps":
		return origin.Service == "" // An option in master.cf already is the daemon's own.
	case "fast_flush_domains":
		return reader != origin
	default:
		return false
	}
}

// An overrider derives the settings that the mirrors need.
type overrider struct {
	plan     *Plan
	values   map[*observe.Place]string // the raw values of the places whose tables were replaced
	mirrored []*Table                  // the tables that have a mirror
	proxied  observe.Approvals         // gets the tables that the settings look up through proxymap(8)
	settings []setting                 // the result
}

// addOverrides adds the settings that the mirrors need to values, and records those that change anything. values has the raw
// values of the places whose tables were replaced.
func (b *builder) addOverrides(values map[*observe.Place]string) {
	o := &overrider{plan: b.plan, values: values, proxied: b.wanted.Proxied}
	o.derive()
	o.keepAliasDatabase(b.wanted.Replacements)

	var assignments []adopted.Assignment
	for _, s := range o.settings {
		assignment := adopted.Assignment{
			Place:  s.place.String(),
			Value:  s.value,
			Before: cmp.Or(values[s.place], s.place.Raw),
			IsNew:  b.plan.Baseline.ByName[s.place.String()] == nil,
		}
		if observe.WithCommas(assignment.Value) != observe.WithCommas(assignment.Before) {
			values[s.place] = s.value
			assignments = append(assignments, assignment)
		}
	}
	b.wanted.Record.Assignments = assignments
}

func (o *overrider) derive() {
	for _, t := range o.plan.Tables {
		if t.Mirror != "" {
			o.mirrored = append(o.mirrored, t)
		}
	}

	o.addBodyStamps()
	o.giveOwnList("", "fast_flush_domains")
	for _, service := range o.plan.Baseline.Services {
		param := service.RecipientList()
		if param == "" {
			continue
		}
		tables := maincf.Names(o.giveOwnList(service.Name, param))
		for _, t := range o.mirrored {
			if tables[t.Mirror] {
				o.addLagFilter(service, t)
			}
		}
	}
}

// giveOwnList replaces the raft tables in a parameter by their mirrors: for one service, or in main.cf if service is empty. It
// returns the expanded result. Words without a raft table keep their $name, so that the value suits every relay.
func (o *overrider) giveOwnList(service, param string) string {
	words := dict.Words(o.rawValue(o.placeFor(service, param)))
	isChanged := false
	for i, word := range words {
		expanded := o.expand(service, word)
		mirrored := o.withMirrors(expanded)
		if service == "" {
			mirrored = o.plan.withoutPrefixes(mirrored) // The commands that read this list cannot reach proxymap(8).
		}
		if mirrored != expanded {
			words[i] = strings.ReplaceAll(observe.WithCommas(mirrored), "$", "$$")
			isChanged = true
		}
	}
	value := strings.Join(words, ",")
	if isChanged {
		own := &observe.Place{Service: service, Param: param}
		o.set(o.plan.Baseline.Place(own.String()), value)
	}
	return o.expand(service, value)
}

// withMirrors returns an expanded value with mirrors in place of the raft tables that have one.
func (o *overrider) withMirrors(value string) string {
	var replacements []maincf.Replacement
	for _, m := range maincf.Mentions(value) {
		i := slices.IndexFunc(o.mirrored, func(t *Table) bool { return "proxy:"+m.Text == observe.RaftPrefix+t.AnsweredBy() })
		if i < 0 {
			continue
		}
		name := o.mirrored[i].Mirror
		if isListMember(value, m.Text) {
			name = o.plan.stampedMirror(o.mirrored[i])
		}
		replacements = append(replacements, maincf.Replacement{From: m.From, To: m.To, Text: name})
	}
	return maincf.Replace(value, replacements)
}

// addLagFilter makes a delivery agent defer mail while the mirror of a table lags. The site's own filters stay first, so they keep
// their effect.
func (o *overrider) addLagFilter(agent observe.Service, t *Table) {
	proxied := lagfilter.Query(t.AnsweredBy())
	filter := lagfilter.ForMailboxTable(t.AnsweredBy())
	if agent.Command() == "local" {
		proxied = observe.RaftPrefix + t.AnsweredBy()
		filter = lagfilter.ForAliases(t.Mirror, proxied)
	}
	o.proxied.Add("proxy_read_maps", proxied)

	place := o.placeFor(agent.Name, agent.Command()+"_delivery_status_filter")
	present := lagfilter.RemoveUnconditional(o.rawValue(place))
	switch {
	case present == "":
		o.set(place, filter)
	case !strings.Contains(observe.WithCommas(present), observe.WithCommas(filter)):
		o.set(place, present+", "+filter)
	}
}

// placeFor returns the place from which a service gets a parameter: its option in master.cf, or else main.cf.
func (o *overrider) placeFor(service, param string) *observe.Place {
	settings := o.plan.Baseline
	return cmp.Or(settings.ByName[service+"/"+param], settings.Place(param))
}

// rawValue returns the value of a place after all changes so far.
func (o *overrider) rawValue(place *observe.Place) string {
	for _, s := range o.settings {
		if s.place == place {
			return s.value
		}
	}
	return cmp.Or(o.values[place], place.Raw)
}

// expand replaces the references in a text as a service would after the changes. It returns an invalid text unchanged.
func (o *overrider) expand(service, text string) string {
	expansion, err := maincf.ExpandValue(text, func(param string) (string, bool) {
		return o.rawValue(o.placeFor(service, param)), true
	})
	if err != nil {
		return text
	}
	return expansion.Text
}

// set adds a setting, in place of an earlier one for the same place.
func (o *overrider) set(place *observe.Place, value string) {
	o.settings = slices.DeleteFunc(o.settings, func(s setting) bool { return s.place.String() == place.String() })
	o.settings = append(o.settings, setting{place: place, value: value})
}
