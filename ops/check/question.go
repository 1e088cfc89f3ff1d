package check

// A site can be broken although each of its entries is sound. So every SMTP service is also asked three questions:
//
//  1. Can a stranger send to the outside? That is an open relay (relay.go).
//  2. Can a stranger send to each hosted domain (flow.go)?
//  3. Can a trusted client send to the outside (flow.go)?
//
// An audit reports each bad answer. A review asks after the change and before it, and reports the bad answers that are new. This file has
// that comparison, and decides which changes are worth it.

import (
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
)

// A badAnswer is a problem that a question has revealed.
type badAnswer struct {
	problem api.Problem
	blamed  entry // the zero value blames the configuration

	// cause is equal for the answers that one correction would repair, on whichever service.
	cause string
}

// badAnswers has one answer for each cause.
type badAnswers []badAnswer

func (b badAnswers) has(cause string) bool {
	return slices.ContainsFunc(b, func(answer badAnswer) bool { return answer.cause == cause })
}

func (b *badAnswers) add(answer badAnswer) {
	if !b.has(answer.cause) {
		*b = append(*b, answer)
	}
}

// auditServices asks all questions, and reports the answers that blame a wanted table. See Site.audit for isWanted.
func (c *checker) auditServices(isWanted func(table string) bool) {
	recipients := c.recipientPerDomain()
	c.found.countDomains(recipients)
	recipients = recipients[:min(len(recipients), maxAuditedDomains)]

	disguises := c.suffixDisguises()
	dependsOnTables := c.tablesCanOpenRelay()
	if dependsOnTables {
		disguises = append(disguises, c.disguises()...)
	}
	relaying := c.askRelaying(c.after, disguises)
	c.found.openToAll += relaying.openToAll
	if len(relaying.open) > 0 || relaying.isUncertain || relaying.isGuess && dependsOnTables {
		c.found.mayRelay = true
	}
	for _, answer := range relaying.delegated {
		if isWanted(answer.blamed.table) {
			c.found.addRemark(answer.problem.OnNodes(c.nodes()...))
		}
	}
	for _, answer := range slices.Concat(relaying.open, c.askFlow(c.after, recipients)) {
		if isWanted(answer.blamed.table) && c.ctx.Err() == nil {
			c.reportCaused(answer.blamed, answer.problem, answer.cause)
		}
	}
}

// questionsDue says which answers a change may have altered. Most changes, such as a new alias or a ban, alter none, and must stay fast.
type questionsDue struct {
	relaying bool
	suffixes bool // relay_domains may have gained one of publicSuffixes
	flow     bool
	permits  []entry // the first written entries of access tables that may permit
}

// reviewServices asks the questions that are due, and reports the bad answers that the change introduces.
func (c *checker) reviewServices() {
	var disguises []disguise
	if c.due.suffixes {
		disguises = c.suffixDisguises()
	}
	if c.due.relaying && c.tablesCanOpenRelay() {
		disguises = append(disguises, c.disguises()...)
	}
	if len(disguises) > 0 {
		if after := c.askRelaying(c.after, disguises); len(after.open) > 0 {
			before := c.askRelaying(c.before, disguises)
			// Closing a relay for all but a few senders is an improvement, which must not be refused.
			if after.openToAll >= before.openToAll {
				c.reportNew(after.open, before.open)
			}
		}
	}
	if c.due.flow {
		recipients := c.recipientPerDomain()
		recipients = recipients[:min(len(recipients), maxSampledDomains)]
		if after := c.askFlow(c.after, recipients); len(after) > 0 {
			c.reportNew(after, c.askFlow(c.before, recipients))
		}
	}
	if (c.due.relaying || c.due.flow) && c.ctx.Err() != nil {
		c.found.report.Unchecked++
	}
}

func (c *checker) reportNew(after, before badAnswers) {
	for _, answer := range after {
		// After an interruption, before may be incomplete.
		if !before.has(answer.cause) && c.ctx.Err() == nil {
			c.reportCaused(answer.blamed, answer.problem, answer.blamed.table)
		}
	}
}

// noteQuestionsForKey records the questions that a changed fixed key raises. The value of a deleted entry is empty.
func (c *checker) noteQuestionsForKey(e entry, uses []use) {
	if hasParameter(uses, relayDomains) && slices.Contains(publicSuffixes, strings.TrimPrefix(e.key, ".")) {
		c.due.suffixes = true
	}
	if e.key == "*" && hasRole(uses, catalog.Transport) {
		c.due.relaying = true
		c.due.flow = true
	}
	for _, u := range uses {
		if u.role != catalog.Access {
			continue
		}
		if isNullSenderKey(e.key, u) {
			c.due.flow = true
		}
		// A stranger cannot choose its IP address, and a refusal opens nothing.
		if !canBeForged(e.key, u) || isRefusal(e.value) {
			continue
		}
		c.due.relaying = true
		if mayPermit(e.value) && len(c.due.permits) < maxDisguises {
			c.due.permits = append(c.due.permits, e)
		}
	}
}

// noteQuestionsForNetwork records the questions that one written or deleted network of a cidr table raises.
func (c *checker) noteQuestionsForNetwork(key string) {
	// No smaller network contains a pair of distantClients.
	const longestPrefix = 8
	network, err := netip.ParsePrefix(withoutBrackets(key))
	if err == nil && network.Bits() <= longestPrefix {
		c.due.relaying = true
	}
}

// noteQuestionsForRules records the questions that a new text of a pattern table raises.
func (c *checker) noteQuestionsForRules(table string) {
	uses := c.uses[table]
	if hasRole(uses, catalog.Content) {
		return
	}
	c.due.relaying = true
	c.due.suffixes = c.due.suffixes || hasParameter(uses, relayDomains)
	if c.after(table).Type != dict.TypeCIDR || hasRole(uses, catalog.Networks) {
		c.due.flow = true
	}
}

// isNullSenderKey reports whether a key of an access table stands for the sender of bounces.
func isNullSenderKey(key string, u use) bool {
	return u.keys == catalog.SenderKeys && strings.EqualFold(key, u.service.Value("smtpd_null_access_lookup_key"))
}
