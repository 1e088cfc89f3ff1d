// Package mailflow describes how a change of the tables affects mail: who gains it, who loses it, and for how long. The postraft command
// and the web console both build their previews from this description and its phrases, so that they never disagree.
//
// The agent reports one api.Effect for each address to which mail is sent. Suppose that a change forwards info@example.com to bob instead
// of alice for a week, and that example.net is an alias domain of example.com. Describe turns the two effects into one Address:
//
//	Address:     info@example.com
//	TwinDomains: example.net
//	Gain:        bob@example.com, UntilExpiry
//	Loss:        alice@example.com, UntilExpiry
//
// A "recipient" is somebody at whom the mail finally arrives. A "twin" is an address whose mail changes just as for the same name in
// another domain, such as info@example.net. A preview lists only the domains of the twins, because they would otherwise double each list.
package mailflow

import (
	"slices"

	"postraft/dict/mailaddr"
	"postraft/ops/api"
)

// An Address is the effect of a change on the mail for one address and its twins.
type Address struct {
	api.Effect
	TwinDomains []string
}

// Describe returns an Address for each effect that is not about a twin, in the order of the effects.
func Describe(effects []api.Effect) []Address {
	twinDomains := map[string][]string{} // by the address that the twins resemble
	for _, effect := range effects {
		if effect.SameAs != "" {
			twinDomains[effect.SameAs] = append(twinDomains[effect.SameAs], mailaddr.Domain(effect.Address))
		}
	}

	var addresses []Address
	for _, effect := range effects {
		if effect.SameAs == "" {
			addresses = append(addresses, Address{Effect: effect, TwinDomains: twinDomains[effect.Address]})
		}
	}
	return addresses
}

// A Direction is either gaining or losing mail.
type Direction int

// The directions.
const (
	Gain Direction = iota
	Loss
)

// Recipients returns the sorted recipients who gain, or who lose, mail by a shift.
func (d Direction) Recipients(shift api.Shift) []string {
	if d == Gain {
		return shift.Gains
	}
	return shift.Loses
}

// A Period says for how long a recipient gains or loses mail. The expiry is that of the temporary entries on the way of the mail.
type Period int

// The periods, in the order in which a preview lists them.
const (
	Permanently Period = iota
	UntilExpiry
	AfterExpiry
)

// RecipientsByPeriod returns the sorted recipients who gain, or who lose, the mail for an address. It omits the periods without any. For
// example, if bob gains the mail now, but no longer once a holiday forward has expired, bob is listed under UntilExpiry.
func (a Address) RecipientsByPeriod(direction Direction) map[Period][]string {
	atOnce := direction.Recipients(a.Now)
	later := direction.Recipients(a.LastingShift())

	byPeriod := map[Period][]string{}
	for _, recipient := range atOnce {
		period := UntilExpiry
		if containsSorted(later, recipient) {
			period = Permanently
		}
		byPeriod[period] = append(byPeriod[period], recipient)
	}
	for _, recipient := range later {
		if !containsSorted(atOnce, recipient) {
			byPeriod[AfterExpiry] = append(byPeriod[AfterExpiry], recipient)
		}
	}
	return byPeriod
}

// containsSorted is slices.Contains for a sorted list. A mailing list can have many thousands of recipients.
func containsSorted(sorted []string, element string) bool {
	_, isFound := slices.BinarySearch(sorted, element)
	return isFound
}
