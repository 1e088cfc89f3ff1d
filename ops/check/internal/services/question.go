package services

// This file compares the answers before and after a change, and decides which changes are worth the questions.

import (
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/internal/postfix/catalog"
)

// A Checker asks the SMTP services of one pass.
type Checker struct {
	*pass.Pass
	due questionsDue // only in a review
}

// New returns a Checker for a pass.
func New(p *pass.Pass) *Checker {
	return &Checker{Pass: p}
}

// MayAffectFlow reports whether a change noted so far could stop ordinary mail.
func (c *Checker) MayAffectFlow() bool {
	return c.due.flow
}

// A badAnswer is a problem that a question has revealed.
type badAnswer struct {
	problem api.Problem
	blamed  model.Entry // the zero value blames the configuration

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

// Audit asks all questions, and reports the answers that blame a wanted table. The empty name stands for the configuration.
func (c *Checker) Audit(isWanted func(table string) bool) {
	recipients := c.RecipientPerDomain()
	c.Found.CountDomains(recipients)
	recipients = recipients[:min(len(recipients), maxAuditedDomains)]

	disguises := c.suffixDisguises()
	dependsOnTables := c.tablesCanOpenRelay()
	if dependsOnTables {
		disguises = append(disguises, c.disguises()...)
	}
	relaying := c.askRelaying(c.After, disguises)
	c.Found.OpenToAll += relaying.openToAll
	if len(relaying.open) > 0 || relaying.isUncertain || relaying.isGuess && dependsOnTables {
		c.Found.MayRelay = true
	}
	for _, answer := range relaying.delegated {
		if isWanted(answer.blamed.Table) {
			c.AddRemark(answer.problem)
		}
	}
	for _, answer := range slices.Concat(relaying.open, c.askFlow(c.After, recipients)) {
		if isWanted(answer.blamed.Table) && c.Ctx.Err() == nil {
			c.ReportCaused(answer.blamed, answer.problem, answer.cause)
		}
	}
}

// questionsDue says which answers a change may have altered. Most changes, such as a new alias or a ban, alter none, and must stay fast.
type questionsDue struct {
	relaying bool
	suffixes bool // relay_domains may have gained one of publicSuffixes
	flow     bool
	permits  []model.Entry // the first written entries of access tables that may permit
}

// Review asks the questions that are due, and reports the bad answers that the change introduces.
func (c *Checker) Review() {
	var disguises []disguise
	if c.due.suffixes {
		disguises = c.suffixDisguises()
	}
	if c.due.relaying && c.tablesCanOpenRelay() {
		disguises = append(disguises, c.disguises()...)
	}
	if len(disguises) > 0 {
		if after := c.askRelaying(c.After, disguises); len(after.open) > 0 {
			before := c.askRelaying(c.Before, disguises)
			// Closing a relay for all but a few senders is an improvement, which must not be refused.
			if after.openToAll >= before.openToAll {
				c.reportNew(after.open, before.open)
			}
		}
	}
	if c.due.flow {
		recipients := c.RecipientPerDomain()
		recipients = recipients[:min(len(recipients), maxSampledDomains)]
		if after := c.askFlow(c.After, recipients); len(after) > 0 {
			c.reportNew(after, c.askFlow(c.Before, recipients))
		}
	}
	if (c.due.relaying || c.due.flow) && c.Ctx.Err() != nil {
		c.Found.Report.Unchecked++
	}
}

func (c *Checker) reportNew(after, before badAnswers) {
	for _, answer := range after {
		// After an interruption, before may be incomplete.
		if !before.has(answer.cause) && c.Ctx.Err() == nil {
			c.ReportCaused(answer.blamed, answer.problem, answer.blamed.Table)
		}
	}
}

// NoteKey records the questions that a changed fixed key raises. The value of a deleted entry is empty.
func (c *Checker) NoteKey(e model.Entry, uses model.Uses) {
	if uses.HasParameter(model.RelayDomains) && slices.Contains(publicSuffixes, strings.TrimPrefix(e.Key, ".")) {
		c.due.suffixes = true
	}
	if e.Key == "*" && uses.HasRole(catalog.Transport) {
		c.due.relaying = true
		c.due.flow = true
	}
	for _, u := range uses {
		if u.Role != catalog.Access {
			continue
		}
		if isNullSenderKey(e.Key, u) {
			c.due.flow = true
		}
		// A stranger cannot choose its IP address, and a refusal opens nothing.
		if !canBeForged(e.Key, u) || model.IsRefusal(e.Value) {
			continue
		}
		c.due.relaying = true
		if model.MayPermit(e.Value) && len(c.due.permits) < maxDisguises {
			c.due.permits = append(c.due.permits, e)
		}
	}
}

// NoteNetwork records the questions that one written or deleted network of a cidr table raises.
func (c *Checker) NoteNetwork(key string) {
	// No smaller network contains a pair of distantClients.
	const longestPrefix = 8
	network, err := netip.ParsePrefix(model.WithoutBrackets(key))
	if err == nil && network.Bits() <= longestPrefix {
		c.due.relaying = true
	}
}

// NoteRules records the questions that a new text of a pattern table raises.
func (c *Checker) NoteRules(table string) {
	uses := c.Uses[table]
	if uses.HasRole(catalog.Content) {
		return
	}
	c.due.relaying = true
	c.due.suffixes = c.due.suffixes || uses.HasParameter(model.RelayDomains)
	if c.After(table).Type != dict.TypeCIDR || uses.HasRole(catalog.Networks) {
		c.due.flow = true
	}
}

// isNullSenderKey reports whether a key of an access table stands for the sender of bounces.
func isNullSenderKey(key string, u model.Use) bool {
	return u.Keys == catalog.SenderKeys && strings.EqualFold(key, u.Service.Value("smtpd_null_access_lookup_key"))
}
