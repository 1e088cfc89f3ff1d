package route

import (
	"errors"
	"regexp"
	"strings"

	"postraft/dict"
)

const (
	maxCanonical = 10 // how often cleanup(8) applies a canonical table to its own result

	saysCanonical = "The canonical form of %[1]s is %[2]s."
	saysAlias     = "%[1]s is an alias for %[2]s."
	saysKnown     = "%[1]s is a known address."
)

// errExpansion means that virtual aliases exceed one of their limits.
var errExpansion = errors.New("alias expansion error")

// joint matches a dot or @ with the blanks around it. Such blanks do not end an address.
var joint = regexp.MustCompile(`\s*([.@])\s*`)

// mapAddress returns the addresses that the tables of a parameter give for an address, or nil (mail_addr_map.c).
func (t *trace) mapAddress(parameter, address string) ([]string, error) {
	feature, says := "canonical", saysCanonical
	if parameter == "virtual_alias_maps" {
		feature, says = "virtual", saysAlias
	}
	if t.foreign(address) {
		return nil, nil
	}
	h, err := t.disclose(t.findAddress(parameter, address, says))
	if !h.Found {
		return nil, err
	}
	list := strings.FieldsFunc(joint.ReplaceAllString(bracketed.ReplaceAllString(h.Value, ",$1,"), "$1"),
		func(r rune) bool { return strings.ContainsRune(dict.Separators, r) })
	if h.Value[0] == '@' { // Postfix takes all of such a value for one address
		local, _ := split(address)
		list = []string{strings.TrimSuffix(local, h.extension) + h.Value}
	}
	if len(list) == 0 {
		t.tell(parameter, "The value for %s has no address.", address)
		return nil, dict.ErrRetry
	}
	for i := range list {
		list[i] = t.complete(list[i])
		if h.extension != "" && t.lists("propagate_unmatched_extensions", feature) {
			list[i] = strings.Replace(list[i], "@", h.extension+"@", 1)
			t.tell("propagate_unmatched_extensions", "The extension %s is kept.", h.extension)
		}
	}
	return list, nil
}

// canonical applies the canonical tables and masquerading to an address. role is "sender" or "recipient".
func (t *trace) canonical(address, role string) (string, error) {
	for _, name := range []string{role + "_canonical", "canonical"} {
		for i := 0; i < maxCanonical && t.lists(name+"_classes", "envelope_"+role); i++ {
			list, err := t.mapAddress(name+"_maps", address)
			if err != nil {
				return address, err
			}
			before := address
			if list != nil {
				address = list[0]
			}
			if t.fold(address) == t.fold(before) {
				break
			}
		}
	}
	if t.get("masquerade_domains") == "" || !t.lists("masquerade_classes", "envelope_"+role) {
		return address, nil
	}
	return t.masquerade(address)
}

func (t *trace) masquerade(address string) (string, error) {
	local, domain := split(address)
	if exempt, err := t.inList("masquerade_exceptions", local); exempt || err != nil {
		return address, err
	}
	for _, word := range dict.Words(t.fold(t.get("masquerade_domains"))) {
		parent, excluded := strings.CutPrefix(word, "!")
		below := strings.HasSuffix(t.fold(domain), "."+parent)
		if below && !excluded {
			t.tell("masquerade_domains", "%s becomes %s@%s.", address, local, parent)
			return local + "@" + parent, nil
		}
		if below || t.fold(domain) == parent {
			break
		}
	}
	return address, nil
}

// expand applies virtual_alias_maps until no alias is left. The order matters for the limits: Postfix counts as recursion
// only the chain of first addresses, and counts duplicates as recipients (cleanup_map1n.c).
func (t *trace) expand(address string) (done []string, err error) {
	exceeds := func(limit string, n int, what string) bool {
		if n > t.number(limit) {
			t.tell(limit, "The aliases of %s "+what+".", address, t.number(limit))
		}
		return n > t.number(limit)
	}
	final := map[string]bool{} // aliases that list themselves
	for todo, depth := []string{address}, 1; len(todo) > 0; depth++ {
		if depth == 1 && exceeds("virtual_alias_expansion_limit", len(done)+len(todo), "form a loop or give over %d addresses") {
			return nil, errExpansion
		}
		var list []string
		alias := t.fold(todo[0])
		if !final[alias] {
			if exceeds("virtual_alias_recursion_limit", depth, "form a loop or are nested %d deep") {
				return nil, errExpansion
			}
			if list, err = t.mapAddress("virtual_alias_maps", todo[0]); err != nil {
				return nil, err
			}
		}
		if list == nil {
			done, todo, depth = append(done, todo[0]), todo[1:], 0
			continue
		}
		for _, member := range list {
			if exceeds("virtual_alias_address_length_limit", len(member), "give an address of over %d bytes") {
				return nil, errExpansion
			}
			final[alias] = final[alias] || t.fold(member) == alias
		}
		todo[0] = list[0]
		if todo = append(todo, list[1:]...); len(todo) > t.number("virtual_alias_expansion_limit") {
			depth = 0 // Postfix fails too, at the end of this chain
		}
	}
	return done, nil
}
