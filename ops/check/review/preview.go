package review

import (
	"context"
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/relays/site"
	"postraft/ops/route"
)

// tracedRoutes says where the mail for a few addresses goes before and after a change.
type tracedRoutes struct {
	routes   []api.PreviewRoute
	isSample bool // the change concerns other addresses too
}

// previewed returns what the caller is told about a dry run, with the service's preview of its entries.
func (c *Change) previewed(preview *api.Preview) api.Review {
	preview.Routes = append(preview.Routes, c.findings.traced.routes...)
	preview.MoreRoutes = c.findings.traced.isSample
	preview.AffectsMail = c.findings.affectsMail
	for _, domain := range c.findings.blocked.domains() {
		preview.Effects = append(preview.Effects, api.Effect{Address: domain, Caution: api.BlocksDomain})
	}
	review := c.summary()
	review.Preview = preview
	return review
}

// previewRoutes traces mail for the affected addresses before and after a change, as far as the caller may.
func (c *Change) previewRoutes(ctx context.Context, found examination, change check.Change) tracedRoutes {
	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, editBudget))
	defer cancel()
	opened := c.viewer.open(ctx, found.view)
	defer opened.close()

	// The review's addresses are traced first, because the search for others may use up the time.
	routes := c.routesOf(opened, change, found.report.Affected)
	rerouted := check.ReroutedAddresses(ctx, opened.Site, change)
	others := slices.DeleteFunc(slices.Clone(rerouted), func(address string) bool { return slices.Contains(found.report.Affected, address) })
	return tracedRoutes{
		routes:   append(routes, c.routesOf(opened, change, others)...),
		isSample: found.report.MoreAffected || len(rerouted) > 0,
	}
}

// routesOf returns the routes of those addresses that the caller may trace.
func (c *Change) routesOf(opened *openedSite, change check.Change, addresses []string) []api.PreviewRoute {
	var routes []api.PreviewRoute
	for _, address := range addresses {
		if c.viewer.IsForeignAddress(address) {
			continue
		}
		preview, ok := opened.previewRoute(change, address)
		if ok {
			routes = append(routes, preview)
		}
	}
	return routes
}

// previewRoute traces mail for an address in the first instance in which a change affects it, or else in the first of all.
func (o *openedSite) previewRoute(change check.Change, address string) (preview api.PreviewRoute, ok bool) {
	for _, instance := range o.instances {
		var traced api.PreviewRoute
		instance.Batch(func() {
			traced = traceRoute(instance.TracerAt(change.Before), instance.TracerAt(change.After), address)
		})
		if traced.Before != traced.After {
			return traced, true
		}
		if preview.Before == "" {
			preview = traced
		}
	}
	return preview, preview.Before != ""
}

// traceRoute traces an external sender's mail before and after a change. Such a sender cannot write to a domain that is not hosted, so a
// new next hop for one is shown with mail from the relay itself.
func traceRoute(before, after route.Tracer, address string) api.PreviewRoute {
	// An address that no client could send has an empty verdict.
	mail := route.Mail{To: address}
	oldTrace, _ := before.Trace(mail)
	newTrace, _ := after.Trace(mail)
	if oldTrace.Result != route.Accepted && oldTrace.Verdict == newTrace.Verdict && hasNewOutgoingTransport(before, after, address) {
		mail.Client = "127.0.0.1"
		oldTrace, _ = before.Trace(mail)
		newTrace, _ = after.Trace(mail)
	}
	return api.PreviewRoute{Address: address, Before: oldTrace.Verdict, After: newTrace.Verdict, Blocked: isBlocked(after, newTrace)}
}

// isBlocked reports whether the SMTP server stops the mail for an address that exists in a hosted domain, as an access table can make it do.
func isBlocked(tracer route.Tracer, trace route.Result) bool {
	domain, _ := tracer.Classify(mailaddr.Domain(trace.Address))
	if domain.Class == "" || trace.Cause == route.CauseUnknownRecipient {
		return false
	}
	isDiscarded := trace.Result == route.Accepted && len(trace.Destinations) == 0
	return trace.Result == route.Rejected || trace.Result == route.Deferred || isDiscarded
}

// hasNewOutgoingTransport reports whether an address is in a domain that is not hosted, and a change gives it another transport.
func hasNewOutgoingTransport(before, after route.Tracer, address string) bool {
	domain, isKnown := after.Classify(mailaddr.Domain(address))
	if !isKnown || domain.Class != "" {
		return false
	}
	oldCopies := before.Destinations(address)
	newCopies := after.Destinations(address)
	if len(oldCopies) != 1 || len(newCopies) != 1 {
		return false
	}
	return oldCopies[0].Address == newCopies[0].Address && oldCopies[0].Transport != newCopies[0].Transport
}
