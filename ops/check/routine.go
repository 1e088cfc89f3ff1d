package check

// Most changes add a mailbox, write an alias or ban a client. Such a write is routine: its effects end at addresses that a review traces
// anyway, so it need not wait for an audit of the site (compare.go). Whatever this file does not recognize is unusual, and is audited.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
)

// isRoutine reports whether the change of a fixed key is routine in all uses of its table. The caller must have shown the
// change to services.NoteKey.
func (c *checker) isRoutine(change fsm.Change, uses model.Uses) bool {
	key := string(change.Key)
	switch {
	case change.New == nil:
		// Any other entry may have relied on a deleted one.
		return false
	case uses.ActsOnRecipients() && !uses.HasRole(catalog.Aliases):
		// A transport or a relocation for ann@ also affects every alias that leads to her.
		return false
	case uses.HasRole(catalog.Access):
		// A ban cannot open the relay. It is routine unless it might stop ordinary mail too.
		return model.IsRefusal(string(change.New)) && !c.services.MayAffectFlow()
	case uses.TakesAddresses():
		// An alias or a mailbox for user@domain is routine, unless writing it exposes a problem elsewhere.
		// Replacing the old members can leave an alias that they named unused.
		return model.IsOrdinaryAddress(key) && !c.namesForeignAlias(string(change.Old)) && !c.hasBrokenTransport()
	default:
		// A domain or a network affects many addresses or clients. A TLS policy or a login concerns only its own key.
		return !uses.HasRole(catalog.Domains, catalog.Networks)
	}
}

// namesForeignAlias reports whether a member is an alias in a domain that is not hosted. An audit accepts such an alias only as long as
// another alias leads to it.
func (c *checker) namesForeignAlias(members string) bool {
	if !strings.Contains(members, "@") {
		return false
	}
	tables := c.FixedTables(catalog.Aliases)
	return slices.ContainsFunc(dict.RecipientAddresses(strings.ToLower(members)), func(member string) bool {
		domain := mailaddr.Domain(member)
		hasAlias := func(table string) bool { return c.HasKey(table, member) || c.HasKey(table, "@"+domain) }
		return slices.ContainsFunc(tables, hasAlias) && !c.Hosts(domain)
	})
}

// hasBrokenTransport reports whether main.cf names a transport for incoming mail that cannot work. That shows only once a domain has an
// address for which mail is accepted.
func (c *checker) hasBrokenTransport() bool {
	return slices.ContainsFunc([]string{"virtual_transport", "relay_transport", "local_transport"}, c.namesBrokenTransport)
}

// namesBrokenTransport reports whether a parameter names a service that master.cf lacks, or a next hop that is malformed or loops back.
func (c *checker) namesBrokenTransport(parameter string) bool {
	transport, nexthop, _ := strings.Cut(c.Config.Value(parameter), ":")
	service := c.Config.Transport(transport)
	if service == nil {
		return transport != ""
	}
	daemon := service.Command()
	connectsToNextHop := daemon == "smtp" || daemon == "lmtp"
	if nexthop == "" || !connectsToNextHop {
		return false
	}
	if route.CheckNextHop(daemon, nexthop) != nil {
		return true
	}
	return daemon == "smtp" && c.Config.LoopsBack(nexthop)
}
