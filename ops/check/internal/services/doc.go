// Package services is the step that tests the SMTP services as a whole, because a site can be broken although each entry is valid.
//
// It traces SMTP sessions to answer three questions for each service:
//
//  1. Can a stranger send to the outside? That is an open relay (relay.go).
//  2. Can a stranger send to each hosted domain (flow.go)?
//  3. Can a trusted client send to the outside (flow.go)?
//
// An audit reports each bad answer. A review asks after the change and before it, and reports the bad answers that are new.
//
// A separate test asks whether a change of a table of senders stops the site's own users (ownsenders.go).
package services
