package route

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// A Hop is one step on the way of a recipient. A trace tells where mail ends up. Hops tell through whose addresses it gets there, for
// example through that of a colleague who has a mailbox but forwards it.
type Hop struct {
	// Address is folded and in standard form. It has an extension only if a table has an entry for exactly that extension.
	Address string

	// Key is that of the canonical mapping, virtual alias or local alias that applies, such as "ann" or "@example.com". It is empty if
	// none does. Next has the addresses in that entry, folded and in standard form.
	Key  string
	Next []string

	KeepsUser bool // the entry only replaces the domain, as "@old.example @example.com" does
	IsLocal   bool // the domain is in mydestination, so the local part names a UNIX account

	// Mailbox says whether the address would be a recipient without any alias. If it is MailboxUnknown, only Address is set.
	Mailbox MailboxState
}

// HasOwnAlias reports whether an entry applies that is not one for the whole domain.
func (h Hop) HasOwnAlias() bool {
	return h.Key != "" && !strings.HasPrefix(h.Key, "@")
}

// A MailboxState says what the tables of recipients and the accounts tell about an address.
type MailboxState int

// The states of a mailbox.
const (
	MailboxUnknown  MailboxState = iota // a table cannot be read, or the caller may not follow the address
	MailboxAbsent                       // also for any address in an alias domain or a foreign one
	MailboxListed                       // it has an entry or an account
	MailboxPossible                     // the domain accepts any address
)

// Hop returns the next step for a recipient, which may lack its domain.
func (tracer Tracer) Hop(address string) Hop {
	t := beginTableTrace(tracer)
	defer t.end()
	daemon := t.daemon(tracer.Config.Master().Cleanup())
	address = daemon.config.fold(daemon.rewriter.standardize(address))
	if t.privacy.isForeign(address) {
		return Hop{Address: address}
	}
	hop, err := daemon.hop(address)
	if err != nil || t.recorder.aborted() {
		return Hop{Address: address}
	}
	return hop
}

func (s *services) hop(address string) (Hop, error) {
	localPart, domain := mailaddr.Split(address)
	class, err := s.resolver.classify(domain)
	if err != nil {
		return Hop{}, err
	}
	mailbox, err := s.mailboxState(class, address)
	if err != nil {
		return Hop{}, err
	}
	entry, err := s.firstMapping(class, address)
	if err != nil {
		return Hop{}, err
	}
	hop := Hop{
		Address:   address,
		Key:       entry.key,
		KeepsUser: strings.HasPrefix(entry.value, "@"),
		IsLocal:   class == localClass,
		Mailbox:   mailbox,
	}

	user, extension := splitExtension(s.config, localPart)
	hasExactEntry := mailbox == MailboxListed || hop.HasOwnAlias() && entry.extension == ""
	if extension != "" && !hasExactEntry {
		return s.hop(user + "@" + domain)
	}
	for _, target := range mappingTargets(address, entry) {
		hop.Next = append(hop.Next, s.config.fold(s.rewriter.standardizeMember(target)))
	}
	return hop, nil
}

// firstMapping returns the first entry that rewrites a recipient, in the order of ADDRESS_REWRITING_README.
func (s *services) firstMapping(class addressClass, address string) (match, error) {
	for _, pass := range canonicalPasses(envelopeRecipient) {
		if !s.config.hasWord(pass.classesParameter, string(envelopeRecipient)) {
			continue
		}
		entry, err := s.finder.findVisible(pass.maps, address)
		if err != nil || entry.found && s.config.fold(entry.value) != address {
			return entry, err
		}
	}
	entry, err := s.finder.findVisible(virtualAliasMaps, address)
	if err != nil || entry.found || class != localClass {
		return entry, err
	}
	localPart := mailaddr.LocalPart(address)
	return s.searcher.findVisible(search{
		parameter:   "alias_maps",
		tables:      s.config.words("alias_maps"),
		keys:        []lookupKey{fullKey(localPart)},
		noRegSub:    true,
		matchFormat: virtualAliasMaps.matchFormat,
	})
}

// mailboxState looks for exactly this address among the recipients of its class.
func (s *services) mailboxState(class addressClass, address string) (MailboxState, error) {
	if class.recipientsParameter == "" {
		return MailboxAbsent, nil
	}
	localPart, domain := mailaddr.Split(address)
	keys := []lookupKey{fullKey(address)}
	if class == localClass || domain == s.config.fold(s.config.myorigin()) {
		keys = append(keys, lookupKey{text: localPart})
	}
	listing, err := s.searcher.find(search{
		kind:        existenceSearch,
		parameter:   class.recipientsParameter,
		tables:      s.mailboxTables(class),
		keys:        append(keys, lookupKey{text: "@" + domain}),
		matchFormat: class.recipientMaps().matchFormat,
	})
	switch {
	case err != nil:
		return MailboxUnknown, err
	case listing.found && !strings.HasPrefix(listing.key, "@"):
		return MailboxListed, nil
	case listing.found:
		return MailboxPossible, nil
	case s.config.isSet(class.recipientsParameter), class == localClass && s.needsAccounts():
		return MailboxAbsent, nil
	default:
		return MailboxPossible, nil
	}
}

// mailboxTables returns the tables of valid recipients, without those of aliases, which many sites name there too.
func (s *services) mailboxTables(class addressClass) []string {
	if class == localClass && !s.config.isSet(class.recipientsParameter) {
		return []string{accountTable}
	}
	aliasTables := slices.Concat(s.config.words("alias_maps"), s.config.words(virtualAliasMaps.parameter))
	return slices.DeleteFunc(slices.Clone(s.config.words(class.recipientsParameter)), func(table string) bool {
		return slices.ContainsFunc(aliasTables, func(other string) bool { return dict.TrimProxy(other) == dict.TrimProxy(table) })
	})
}

// needsAccounts reports whether each mailbox in a local domain is that of a UNIX account.
func (s *services) needsAccounts() bool {
	return strings.HasPrefix(s.config.value("local_transport"), "local") &&
		!s.config.isSet("mailbox_transport") && !s.config.isSet("fallback_transport")
}
