package review

import (
	"context"
	"fmt"

	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/route"
)

// previewed returns what the caller is told about a dry run, with the service's preview of its entries.
func (c *Change) previewed(preview *api.Preview) api.Review {
	preview.Routes = append(preview.Routes, c.findings.routes...)
	preview.AffectsMail = c.findings.affectsMail
	review := c.summary()
	review.Preview = preview
	if c.findings.report.Sampled > 0 {
		notice := fmt.Sprintf("a sample of the affected addresses was traced, which left out %d", c.findings.report.Sampled)
		review.Notices = append(review.Notices, notice)
	}
	return review
}

// previewRoutes traces mail for the affected addresses before and after a change, as far as the caller may.
func (c *Change) previewRoutes(ctx context.Context, found findings, change check.Change) []api.PreviewRoute {
	if len(found.report.Affected) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, editBudget))
	defer cancel()
	opened := c.viewer.open(ctx, found.view)
	defer opened.close()

	var routes []api.PreviewRoute
	for _, address := range found.report.Affected {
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
		verdict := func(version check.Tables) string {
			var result route.Result
			instance.Batch(func() {
				// An address that no client could send has an empty verdict.
				result, _ = instance.TracerAt(version).Trace(route.Mail{To: address})
			})
			return result.Verdict
		}
		traced := api.PreviewRoute{
			Address: address,
			Before:  verdict(change.Before),
			After:   verdict(change.After),
		}
		if traced.Before != traced.After {
			return traced, true
		}
		if preview.Before == "" {
			preview = traced
		}
	}
	return preview, preview.Before != ""
}
