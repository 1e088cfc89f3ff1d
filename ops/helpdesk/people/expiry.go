package people

// When a person leaves, the mailbox is deleted, and a temporary alias often forwards the mail to a colleague for some months. The help
// desk wants to know what happens after that: senders get a rejection, unless a catch-all or another table still accepts the address.
// This file finds out by simulating Postfix on the tables without their temporary values.

import (
	"postraft/dict"
	"postraft/ops/route"
)

// RejectsAfterExpiry reports whether Postfix will reject the mail for an address once all temporary values have expired. It returns false
// if that cannot be known.
func (d *Directory) RejectsAfterExpiry(address string) bool {
	hasPostfix := d.Tracer != nil
	if !hasPostfix {
		return false
	}

	// Lookups outside postraft, such as in an SQL table, are slow. Batch collects them, and calls the function again until all of them
	// have been answered. Only the result of the last call counts.
	var isRejected bool
	d.Batch(func() {
		postfixAfterExpiry := d.Tracer(permanentVersion)
		isRejected = rejectsMailTo(postfixAfterExpiry, address)
	})
	return isRejected
}

// permanentVersion is the Version of the tables in which all temporary values have expired. It returns nil for a key that only has a
// temporary value.
func permanentVersion(table, key string, stored dict.Item) []byte {
	return stored.Permanent.Value
}

// rejectsMailTo reports whether a simulated Postfix rejects a message because of its tables. Faults of main.cf do not count.
func rejectsMailTo(postfix route.Tracer, address string) bool {
	trace, err := postfix.TraceTables(route.Mail{To: address})
	if err != nil {
		return false // The address is malformed.
	}
	return trace.Result == route.Rejected
}
