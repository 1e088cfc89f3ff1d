package effects

// A site may have millions of addresses, so only a sample of them is traced. This file divides the causes into one group per domain, and
// gives each group an equal share of that sample. samples.go fills the groups.

import (
	"slices"
	"strings"

	"postraft/ops/check/internal/model"
	"postraft/ops/route"
)

const (
	// maxSamples is how many addresses are traced for one change or audit.
	maxSamples = 500

	// maxExposedDomains is for how many domains of one change the standing causes are looked up and remembered.
	maxExposedDomains = 20_000

	// minGroupSamples is the smallest share of a group, even if the shares then add up to more than maxSamples.
	minGroupSamples = 10
)

// A sample is an existing address. Key is the address, and Table is the raft table that lists it, if there is one.
type sample struct {
	model.Entry
}

// A sampleGroup has the causes that affect one domain, and a sample of the addresses in that domain.
type sampleGroup struct {
	domain string // or allDomains
	causes []cause
	quota  int // how many addresses are traced

	// An alias of its own protects an address from a catch-all, so the addresses without one are traced first.
	withoutAlias []sample
	withAlias    []sample

	total     int   // the number of addresses from which the sample was drawn
	listError error // why total may lack some mailboxes, or nil
}

func (g *sampleGroup) samples() []sample {
	all := slices.Concat(g.withoutAlias, g.withAlias)
	return all[:min(len(all), g.quota)]
}

// senders returns the SMTP clients and senders from which the samples must be traced, which is the longest list that a cause asks for.
func (g *sampleGroup) senders() []route.Mail {
	var senders []route.Mail
	for _, cause := range g.causes {
		if len(cause.senders) > len(senders) {
			senders = cause.senders
		}
	}
	return senders
}

// groupByDomain returns groups without samples. It leaves out the domains that the baseline does not host, since they have no mail to lose.
func (c *Checker) groupByDomain(causes []cause, baseline model.Tables) []*sampleGroup {
	tracer := c.TracerAt(baseline)
	byDomain := map[string]*sampleGroup{}
	var groups []*sampleGroup
	for _, cause := range causes {
		if c.Ctx.Err() != nil {
			c.Found.Report.Unchecked++
			continue
		}
		group := byDomain[cause.domain]
		if group == nil {
			if !mayAffectHostedDomain(cause, tracer) {
				continue
			}
			group = &sampleGroup{domain: cause.domain}
			byDomain[cause.domain] = group
			groups = append(groups, group)
		}
		group.causes = append(group.causes, cause)
	}
	for _, group := range groups {
		group.quota = max(maxSamples/len(groups), minGroupSamples)
	}
	return groups
}

// mayAffectHostedDomain returns false only if a cause is for a single domain, and that domain is known to be in no address class.
func mayAffectHostedDomain(cause cause, tracer route.Tracer) bool {
	isForSubdomains := strings.HasPrefix(cause.Key, ".")
	if cause.domain == allDomains || isForSubdomains {
		return true
	}
	class, isKnown := tracer.Classify(cause.domain)
	return !isKnown || class.Class != ""
}
