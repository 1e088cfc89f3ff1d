package people

import "postraft/ops/route"

// RejectsAfterExpiry reports whether Postfix is known to reject the mail for an address once all temporary entries have expired.
func (d *Directory) RejectsAfterExpiry(address string) bool {
	if d.Tracer == nil {
		return false
	}
	rejects := false
	d.Batch(func() {
		result, err := d.Tracer(Draft(nil).Permanent).TraceTables(route.Mail{To: address})
		rejects = err == nil && result.Result == route.Rejected
	})
	return rejects
}
