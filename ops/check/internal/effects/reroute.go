package effects

// "example.com smtp:[backend]" in a transport table is no problem, but its preview should show that the mail takes another way. An invented
// address cannot show that, because most domains reject it before and after the change. This file finds an existing address that does.

import (
	"slices"

	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

// ReroutedAddresses returns one accepted address for each domain whose mail some transport entries or rules send another way. An entry
// without a key stands for all rules of its table.
func (c *Checker) ReroutedAddresses(entries []model.Entry) []string {
	var causes []cause
	for _, e := range entries {
		causes = append(causes, c.newCause(e))
	}
	groups := c.sampleGroups(causes, c.Before, nil)

	var addresses []string
	c.Batch(func() {
		addresses = nil // Batch may repeat this function.
		for _, group := range groups {
			samples := group.samples()
			if group.domain != allDomains {
				// The recipients in a database cannot be listed, but nearly every domain has this one.
				samples = append(samples, sample{Entry: model.Entry{Key: "postmaster@" + group.domain}})
			}
			if i := slices.IndexFunc(samples, c.isRerouted); i >= 0 {
				addresses = append(addresses, samples[i].Key)
			}
		}
	})
	return addresses
}

// isRerouted reports whether Postfix accepts mail for an address that the caller may see, and treats it differently after the change.
func (c *Checker) isRerouted(address sample) bool {
	if c.Ctx.Err() != nil || !c.Site.CanSee(address.Table, address.Key) {
		return false
	}
	// The errors are for an address that no client could send, whose empty result is not accepted.
	before, _ := c.OperatorTracerAt(c.Before).TraceTables(route.Mail{To: address.Key})
	after, _ := c.OperatorTracerAt(c.After).TraceTables(route.Mail{To: address.Key})
	return before.Result == route.Accepted && before.Verdict != after.Verdict
}
