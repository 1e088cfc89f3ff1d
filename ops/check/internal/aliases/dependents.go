package aliases

// This file finds the dependents of a change: the unchanged aliases that it may break. The search starts from the seeds, which are the
// addresses and domains whose mail may now fail (seeds.go), and takes one round for each level of nesting. Given
//
//	sales@example.com  ann@example.com
//	all@example.com    sales@example.com, bob@example.com
//
// the deletion of the mailbox ann@example.com makes that address a seed. The first round finds sales@example.com, whose trace fails, so
// that it becomes a seed in turn. The second round finds all@example.com. The search ends when a round yields no new seed.

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// aliasTables returns the names of the existing tables whose entries redirect mail.
func (c *Checker) aliasTables() []string {
	var names []string
	for _, name := range c.TableNames() {
		if c.Uses[name].HasRole(catalog.Aliases, catalog.LocalAliases, catalog.Canonical, catalog.BCC) && c.After(name) != nil {
			names = append(names, name)
		}
	}
	return names
}

// CheckDependents examines the unchanged aliases that lead to a seed. It skips those that lead into lostDomains, for which the loss of
// mail has been reported already.
func (c *Checker) CheckDependents(lostDomains map[string]bool) {
	c.lostDomains = lostDomains
	for c.seeds.pending.count > 0 {
		sought := c.seeds.takePending(newWanted(c.screen))
		isComplete := c.enqueueDependents(sought)
		c.Flush() // This traces the dependents, and adds the seeds for the next round.
		if !isComplete {
			c.Found.Report.Unchecked += sought.count + c.seeds.pending.count
			return
		}
	}
}

// enqueueDependents enqueues everything that sends mail to a sought address. It returns false if it had to stop early.
func (c *Checker) enqueueDependents(sought *wanted) (isComplete bool) {
	for _, name := range c.aliasTables() {
		if c.MustStop() {
			return false
		}
		if dict.IsPattern(c.After(name).Type) {
			c.enqueueMatching(model.EntriesOf(name, c.After(name)), sought)
		} else if !c.searchEntries(name, sought) {
			return false
		}
	}
	archive := c.Config.Value(model.AlwaysBCC)
	if archive != "" && sought.isNamedIn([]byte(archive)) {
		c.CheckRecipients(model.Entry{Key: model.AlwaysBCC, Origin: model.Unchanged}, archive)
	}
	return true
}

// enqueueMatching enqueues the entries or rules whose value names a sought address.
func (c *Checker) enqueueMatching(entries iter.Seq[model.Entry], sought *wanted) {
	for e := range entries {
		if sought.isNamedIn([]byte(e.Value)) {
			c.enqueueDependent(e)
		}
	}
}

// searchEntries enqueues the unchanged entries of a table whose value names a sought address. It returns false if it had to stop early.
func (c *Checker) searchEntries(name string, sought *wanted) (isComplete bool) {
	before := c.Before(name)
	after := c.After(name)
	if before == nil {
		return true // All its entries are new.
	}

	// A permanent value that a temporary one covers will be in effect again, so it must work too.
	c.enqueueMatching(model.CoveredEntries(name, after), sought)
	visited := 0
	for key, value := range sought.likelyEntries(after) {
		visited++
		if visited%batchSize == 0 && c.MustStop() {
			return false
		}
		if !sought.isNamedIn(value) {
			continue
		}
		if before != after {
			old, _ := before.Get(key)
			if !bytes.Equal(old, value) {
				continue // It has been examined as part of the change.
			}
		}
		c.enqueueDependent(model.Entry{Table: name, Key: string(key), Value: string(value)})
	}
	return true
}

// enqueueDependent schedules an entry that the change does not touch for a trace.
func (c *Checker) enqueueDependent(e model.Entry) {
	e.Origin = model.Unchanged
	uses := c.Uses[e.Table]
	if e.IsAlias(uses) && !c.leadsToLostDomain(e.Value) {
		c.enqueue(aliasCandidate(e, uses))
	}
}

// leadsToLostDomain reports whether a member is in a domain that is reported as broken. That report stands for the aliases too.
func (c *Checker) leadsToLostDomain(members string) bool {
	return len(c.lostDomains) > 0 && slices.ContainsFunc(dict.RecipientAddresses(strings.ToLower(members)), func(member string) bool {
		return c.lostDomains[mailaddr.Domain(member)]
	})
}
