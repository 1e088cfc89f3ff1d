package route

import (
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
)

// maxFileDepth limits how deep files of a list name further files.
const maxFileDepth = 10

// An item is a name, a network or a table in a list such as mydestination (match_list.c).
type item struct {
	text     string
	excludes bool // it has "!"
}

// items returns the items in the text of a list, with those of the files that it names.
func (t *trace) items(parameter, text string, depth int) (items []item) {
	for line := range strings.Lines(text) {
		for _, word := range dict.Words(line) {
			if word[0] == '#' || t.gaveUp != "" {
				break
			}
			bare := strings.TrimLeft(word, "!")
			excludes := (len(word)-len(bare))%2 == 1
			switch {
			case !strings.HasPrefix(bare, "/"):
				items = append(items, item{bare, excludes})
			case depth == maxFileDepth:
				t.giveUp(Step{Parameter: parameter, Why: "The files of " + parameter + " name each other."})
			default:
				for _, inner := range t.items(parameter, t.read(parameter, bare), depth+1) {
					items = append(items, item{inner.text, inner.excludes != excludes})
				}
			}
		}
	}
	return items
}

// inList reports whether the list in a parameter has a name.
func (t *trace) inList(parameter, name string) (bool, error) {
	keys := []key{{text: t.fold(name)}}
	if parameter == "relay_domains" { // the only list of an address class that knows subdomains
		keys = t.domainKeys(t.fold(name), parameter)
	}
	return t.matchList(parameter, wholeFirst(keys), netip.Addr{})
}

// matchList reports whether the list in a parameter has one of the keys, or a network with ip.
func (t *trace) matchList(parameter string, keys []key, ip netip.Addr) (bool, error) {
	for _, i := range t.items(parameter, t.get(parameter), 0) {
		if strings.Contains(i.text, ":") && i.text[0] != '[' {
			h, err := t.find(search{parameter, []string{i.text}, keys, keys[0].text, "The table lists %[1]s.", true})
			if h.Found || err != nil {
				return h.Found && !i.excludes, err
			}
			continue
		}
		name := t.fold(i.text)
		if slices.ContainsFunc(keys, func(k key) bool { return k.text == name }) || ip.IsValid() && t.inNetwork(parameter, name, ip) {
			return !i.excludes, nil
		}
	}
	return false, nil
}

// inNetwork reports whether an item is the address ip, or a network with it.
func (t *trace) inNetwork(parameter, item string, ip netip.Addr) bool {
	item = strings.NewReplacer("[", "", "]", "").Replace(item)
	if !strings.Contains(item, "/") || strings.Contains(item, ":") != ip.Is6() {
		one, _ := netip.ParseAddr(item)
		return one == ip
	}
	network, err := netip.ParsePrefix(item)
	if err != nil || network != network.Masked() {
		t.giveUp(Step{Parameter: parameter, Why: item + " in " + parameter + " is not a valid network."})
	}
	return network.Contains(ip)
}
