package adopt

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

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/internal/postfix/lagfilter"
)

// A setting is a value that a migration gives to a place, besides replacing its tables.
type setting struct {
	place *Place
	value string
}

// recipientLists has the parameter that each delivery agent shares with smtpd(8).
var recipientLists = map[string]string{"local": "alias_maps", "virtual": "virtual_mailbox_maps"}

// companionFiles returns the content of files by their names. Each is in the configuration directory while a setting names it.
func companionFiles() map[string]string {
	return map[string]string{lagfilter.FileName: lagfilter.FileContent}
}

// canGetOwnList reports whether the program that reads the place reader can get a mirror although the place origin, which names the
// table, gets proxy:raft:. The two are the same place, or reader refers to origin.
func canGetOwnList(reader, origin *Place) bool {
	switch reader.Param {
	case "alias_maps", "virtual_mailbox_maps":
		return origin.Service == "" // An option in master.cf already is the daemon's own.
	case "fast_flush_domains":
		return reader != origin
	default:
		return false
	}
}

// ownListEdits returns the edits of a migration that give a delivery agent its own list. They must be in effect before main.cf
// changes, because a new process reads main.cf at once, but gets its options only after a reload.
func (p *Plan) ownListEdits(c change) []edit {
	var edits []edit
	for _, e := range c.tables {
		place := newPlace(e.target, e.value)
		service, _ := p.Settings.service(place.Service)
		if !p.isLeave() && !e.isGone && place.Param == recipientLists[service.command()] {
			edits = append(edits, e)
		}
	}
	return edits
}

// An overrider derives the settings that the mirrors need.
type overrider struct {
	editor   *editor
	values   map[*Place]string // the raw values of the places whose tables were replaced
	mirrored []*Table          // the tables that have a mirror
	settings []setting         // the result
}

// mirrorSettings returns the settings that the mirrors need. values has the raw values of the places whose tables were replaced.
func (e *editor) mirrorSettings(values map[*Place]string) []setting {
	o := &overrider{editor: e, values: values}
	for _, t := range e.plan.Tables {
		if t.Mirror != "" {
			o.mirrored = append(o.mirrored, t)
		}
	}

	o.giveOwnList("", "fast_flush_domains")
	for _, service := range e.plan.Settings.services {
		param, isDeliveryAgent := recipientLists[service.command()]
		if !isDeliveryAgent {
			continue
		}
		tables := maincf.Names(o.giveOwnList(service.name, param))
		for _, t := range o.mirrored {
			if tables[t.Mirror] {
				o.addLagFilter(service, t)
			}
		}
	}
	return o.settings
}

// giveOwnList replaces the raft tables in a parameter by their mirrors: for one service, or in main.cf if service is empty. It
// returns the expanded result. Words without a raft table keep their $name, so that the value suits every relay.
func (o *overrider) giveOwnList(service, param string) string {
	words := dict.Words(o.rawValue(o.placeFor(service, param)))
	isChanged := false
	for i, word := range words {
		expanded := o.expand(service, word)
		if mirrored := o.withMirrors(expanded); mirrored != expanded {
			words[i] = strings.ReplaceAll(withCommas(mirrored), "$", "$$")
			isChanged = true
		}
	}
	value := strings.Join(words, ",")
	if isChanged {
		own := &Place{Service: service, Param: param}
		o.set(o.editor.plan.Settings.place(own.String()), value)
	}
	return o.expand(service, value)
}

// withMirrors returns an expanded value with mirrors in place of the raft tables that have one.
func (o *overrider) withMirrors(value string) string {
	var replacements []maincf.Replacement
	for _, m := range maincf.Mentions(value) {
		i := slices.IndexFunc(o.mirrored, func(t *Table) bool { return "proxy:"+m.Text == raftPrefix+t.raftTable() })
		if i < 0 {
			continue
		}
		name := o.mirrored[i].Mirror
		if isListMember(value, m.Text) {
			name = o.editor.plan.stampedMirror(o.mirrored[i])
		}
		replacements = append(replacements, maincf.Replacement{From: m.From, To: m.To, Text: name})
	}
	return maincf.Replace(value, replacements)
}

// addLagFilter makes a delivery agent defer mail while the mirror of a table lags. The site's own filters stay first, so they keep
// their effect.
func (o *overrider) addLagFilter(agent service, t *Table) {
	filter := lagfilter.ForMailboxes
	if agent.command() == "local" {
		raftTable := raftPrefix + t.raftTable()
		filter = lagfilter.ForAliases(t.Mirror, raftTable)
		o.editor.proxied.add("proxy_read_maps", raftTable)
	}

	place := o.placeFor(agent.name, agent.command()+"_delivery_status_filter")
	present := o.rawValue(place)
	switch {
	case present == "":
		o.set(place, filter)
	case !strings.Contains(withCommas(present), withCommas(filter)):
		o.set(place, present+", "+filter)
	}
}

// placeFor returns the place from which a service gets a parameter: its option in master.cf, or else main.cf.
func (o *overrider) placeFor(service, param string) *Place {
	settings := o.editor.plan.Settings
	return cmp.Or(settings.params[service+"/"+param], settings.place(param))
}

// rawValue returns the value of a place after all changes so far.
func (o *overrider) rawValue(place *Place) string {
	for _, s := range o.settings {
		if s.place == place {
			return s.value
		}
	}
	return cmp.Or(o.values[place], place.raw)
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
func (o *overrider) set(place *Place, value string) {
	o.settings = slices.DeleteFunc(o.settings, func(s setting) bool { return s.place.String() == place.String() })
	o.settings = append(o.settings, setting{place: place, value: value})
}
