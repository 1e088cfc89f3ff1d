package api

import "time"

// An Incident is one cause of trouble, however many tables and relays it affects. In this package, a Problem is a finding of a check.
// "postraft status" and the console call both problems, and count them together.
type Incident struct {
	Summary string    `json:"summary"`
	Since   time.Time `json:"since,omitzero"`
	Cause   string    `json:"cause,omitempty"` // the underlying error; it may contain keys and values of any table
	Impact  Impact    `json:"impact"`
	Mail    string    `json:"mail"`             // a clause that describes the impact
	Action  string    `json:"action,omitempty"` // empty if the summary has the advice, or if there is none

	// Kind and Nodes are those of the incident's main warning. They let the console choose its own words.
	Kind  WarningKind `json:"-"`
	Nodes []string    `json:"-"`
}

// An Impact says what an incident does to the mail of one relay.
type Impact string

// The impacts, from the mildest to the worst. Their values are part of the API.
const (
	ImpactNone        Impact = "none"
	ImpactOutdated    Impact = "outdated"     // mail to existing recipients is accepted, but Postfix may lack recent changes
	ImpactNewDeferred Impact = "new_deferred" // mail to existing recipients is accepted, and unknown recipients are deferred
	ImpactUnknown     Impact = "unknown"
	ImpactDeferred    Impact = "deferred" // mail to existing recipients is deferred too
	ImpactRejected    Impact = "rejected" // mail for new recipients may be rejected or bounce
)

// Worse returns the worse of two impacts. The empty value is milder than all others.
func (i Impact) Worse(other Impact) Impact {
	for _, impact := range []Impact{ImpactRejected, ImpactDeferred, ImpactUnknown, ImpactNewDeferred, ImpactOutdated, ImpactNone} {
		if impact == i || impact == other {
			return impact
		}
	}
	return i
}

// WorstImpact returns the worst impact of some incidents, or the empty value if there are none.
func WorstImpact(incidents []Incident) Impact {
	var worst Impact
	for _, incident := range incidents {
		worst = worst.Worse(incident.Impact)
	}
	return worst
}

// Risk returns the words with which "postraft status" and the console sum up an impact.
func (i Impact) Risk() string {
	switch i {
	case ImpactNone:
		return "mail is not affected on this relay"
	case ImpactOutdated, ImpactNewDeferred:
		return "mail to existing recipients is accepted"
	case ImpactDeferred, ImpactRejected:
		return "mail is at risk"
	default:
		return "mail may be at risk"
	}
}

// Describe returns the usual text for Incident.Mail.
func (i Impact) Describe() string {
	switch i {
	case ImpactNone:
		return "not affected on this relay"
	case ImpactOutdated:
		return "mail to existing recipients is accepted, but recent changes may be missing"
	case ImpactNewDeferred:
		return "mail to existing recipients is accepted; unknown recipients are deferred"
	case ImpactDeferred:
		return "mail is deferred"
	case ImpactRejected:
		return "mail to existing recipients is accepted, but mail for new recipients may be rejected or bounce"
	default:
		return "the effect is not known"
	}
}

// An Origin names what has failed. Warnings with the same Origin belong to one Incident. The zero value means that a warning stands alone.
type Origin struct {
	Kind OriginKind
	Name string // tells several origins of one kind apart
}

// An OriginKind is a kind of Origin.
type OriginKind int

// The kinds of origins. They are not sent to clients, so their values may change.
const (
	OriginLeader        OriginKind = iota + 1 // this node has no leader, or has lost contact with it
	OriginMembers                             // other nodes are unreachable
	OriginDatabase                            // the SQL or LDAP database Name cannot be read
	OriginLostSources                         // no node defines some sources any more
	OriginMissingTables                       // tables do not exist
	OriginOther                               // any other cause that warnings share; Name is never shown
	OriginDisk                                // the node Name cannot write to its disk; without a Name, it is this node
	OriginCopiesBehind                        // copies of SQL or LDAP tables have fallen behind their servers
)
