package stale

import (
	"bytes"
	"hash/maphash"
	"iter"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// This file recognizes an unknown recipient from a miss in virtual_alias_maps. While a table is stale, the caller then answers RETRY,
// because the recipient may merely be new.
//
// Rule.Rejects does that for the lookup with which smtpd(8) validates a recipient. Mail from sendmail(1) skips that lookup, and so may
// mail from a submission service, or for a domain whose transport is error(8). But all mail is looked up in virtual_alias_maps. If the
// valid recipients are in raft tables too, a miss there can be judged at once:
//
//	ann@example.com    has a mailbox                        "not found", and the mail is delivered
//	new@example.com    is in no table                       RETRY
//	gone@example.com   is only a member of an alias         "not found"
//
// The last address is a target: one to which Postfix redirects valid mail. cleanup(8) looks up each member of an alias, and a failure
// defers the whole message. If targets counted as unknown, one departed member would stop the mail for a whole list.

// Unlisted describes the misses in virtual_alias_maps that show a recipient to be unknown.
type Unlisted struct {
	Table   string           `json:"table"`   // the Miss.Table that gets RETRY
	Origin  string           `json:"origin"`  // myorigin, folded
	Classes []RecipientClass `json:"classes"` // in the order of their precedence

	// These are the sources of the Targets.
	TargetTables    []string `json:"target_tables,omitempty"`    // the raft tables whose values are recipients
	TargetAddresses []string `json:"target_addresses,omitempty"` // from main.cf, such as always_bcc
}

// A RecipientClass is an address class of Postfix. If it has only Domains, the rule does not apply to them.
type RecipientClass struct {
	Domains   DomainList `json:"domains,omitempty"`
	KnownIn   []string   `json:"known_in,omitempty"`   // the raft tables in which an entry makes an address known
	DependsOn []string   `json:"depends_on,omitempty"` // the raft tables whose staleness activates the rule
}

// RejectsOrBounces returns the raft tables in which a new entry would keep a miss from rejecting or bouncing mail. The caller answers
// RETRY if one of them is stale. The result is empty for a harmless miss. targets is costly, and is called only for a recipient that no
// table knows.
func (r *Rule) RejectsOrBounces(miss Miss, tables Tables, targets func() Targets) (dependsOn []string) {
	if dependsOn := r.Rejects(miss, tables); len(dependsOn) > 0 {
		return miss.withoutAnswered(dependsOn)
	}
	// Only a whole address without an extension is judged. Postfix looks up that form for every recipient that has not matched yet.
	if r.Unlisted == nil || miss.Table != r.Unlisted.Table {
		return nil
	}
	address := dict.AppendFoldAs(nil, miss.Key, r.NoUTF8)
	user, domain, ok := r.splitPlain(address)
	if !ok {
		return nil
	}
	i := slices.IndexFunc(r.Unlisted.Classes, func(class RecipientClass) bool { return class.Domains.contains(domain, tables) })
	if i < 0 {
		return nil
	}
	class := r.Unlisted.Classes[i]
	dependsOn = miss.withoutAnswered(class.DependsOn)
	if len(dependsOn) == 0 {
		return nil
	}

	catchAll := address[len(user):]
	keys := [][]byte{address, catchAll}
	if string(domain) == r.Unlisted.Origin {
		keys = append(keys, user) // Postfix then also looks up the bare user name.
	}
	isInRaftTable := func(table string, key []byte) bool { return has(tables, table, key) }
	if class.hasAny(keys, isInRaftTable) || targets().contains(address) {
		return nil
	}
	// A recipient that only the server has so far is known too. That is asked last, because it takes queries.
	if miss.IsInOriginal != nil && class.hasAny(keys, miss.IsInOriginal) {
		return nil
	}
	return dependsOn
}

// hasAny reports whether one of the KnownIn tables has one of the keys.
func (c RecipientClass) hasAny(keys [][]byte, has func(table string, key []byte) bool) bool {
	for _, key := range keys {
		for _, table := range c.KnownIn {
			if has(table, key) {
				return true
			}
		}
	}
	return false
}

// A Lister yields the entries of raft tables. *fsm.State implements it.
type Lister interface {
	Entries(table string) iter.Seq2[[]byte, []byte]
}

// Targets is the set of addresses that Postfix looks up in the aliases on behalf of mail to existing recipients. The zero value is empty.
type Targets struct {
	seed   maphash.Seed
	hashes []uint64 // sorted; a collision merely exempts another address from the rule
}

func (t Targets) contains(address []byte) bool {
	if len(t.hashes) == 0 {
		return false
	}
	_, found := slices.BinarySearch(t.hashes, maphash.Bytes(t.seed, address))
	return found
}

// add adds an address. Call sort after the last one.
func (t *Targets) add(address []byte) {
	t.hashes = append(t.hashes, maphash.Bytes(t.seed, address))
}

func (t *Targets) sort() {
	slices.Sort(t.hashes)
	t.hashes = slices.Clone(slices.Compact(t.hashes))
}

func addressesIn(list []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		// Most values are one address, and parsing them would take most of the time.
		if !bytes.ContainsAny(list, " \t,;:<(\"\\") {
			yield(list)
			return
		}
		for _, address := range dict.RecipientAddresses(string(list)) {
			if !yield([]byte(address)) {
				return
			}
		}
	}
}

// Targets reads all TargetTables and KnownIn tables, so the caller should keep the result until one of them changes. The rule must have
// an Unlisted.
func (r *Rule) Targets(tables Lister) Targets {
	targets := Targets{seed: maphash.MakeSeed()}
	add := func(list []byte) {
		for address := range addressesIn(list) {
			targets.add(r.plainForm(address))
		}
	}

	for _, address := range r.Unlisted.TargetAddresses {
		add([]byte(address))
	}
	for _, table := range r.Unlisted.TargetTables {
		for _, value := range tables.Entries(table) {
			add(value)
		}
	}
	// A key that seems to have an extension makes its plain form a target. With the delimiter "-", mail for the mailbox
	// sales-eu@example.com also has the aliases searched for sales@example.com, and RETRY for that would defer it.
	for _, table := range r.Unlisted.knownIn() {
		for key := range tables.Entries(table) {
			if _, _, isPlain := r.splitPlain(key); !isPlain {
				add(key)
			}
		}
	}
	targets.sort()
	return targets
}

// knownIn returns the KnownIn tables of all classes, each once.
func (u *Unlisted) knownIn() []string {
	var tables []string
	for _, class := range u.Classes {
		tables = append(tables, class.KnownIn...)
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}

// plainForm returns an address folded, with a domain, and without its extension.
func (r *Rule) plainForm(address []byte) []byte {
	user, domain, hasAt := mailaddr.Cut(dict.AppendFoldAs(nil, address, r.NoUTF8))
	if !hasAt {
		domain = []byte(r.Unlisted.Origin)
	}
	user, _ = cutExtension(user, r.Delimiters)
	return slices.Concat(user, []byte("@"), domain)
}

// cutExtension returns "jobs" for the local part "jobs+cv", if "+" is one of the delimiters.
func cutExtension(localPart []byte, delimiters string) (user []byte, hasExtension bool) {
	i := bytes.IndexAny(localPart, delimiters)
	if i <= 0 {
		return localPart, false
	}
	return localPart[:i], true
}
