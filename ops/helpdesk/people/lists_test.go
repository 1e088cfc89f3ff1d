package people_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

// TestJoining_RefusesPerson ensures that an alias is no list if the tables show that it is one person's.
func TestJoining_RefusesPerson(t *testing.T) {
	const tom = "users tom.berg@x.test OK; users una@x.test OK; users vic@x.test OK;"
	checkPlans(t, map[string]planCase{
		"joining a person": {
			entries: tom + "virtual una@x.test una@x.test; virtual pay@x.test una, vic",
			event:   people.Joining{Address: "tom.berg@x.test", List: "una@x.test"},
			refusal: api.BadData,
		},
		"joining a short address": {
			entries: tom + "virtual tom@x.test tom.berg; virtual pay@x.test tom, vic",
			event:   people.Joining{Address: "una@x.test", List: "tom@x.test"},
			refusal: api.BadData,
		},
		"joining somebody's initials": {
			entries: tom + "virtual tb@x.test tom.berg, t@far.test",
			event:   people.Arrival{Address: "nina@x.test", Lists: []string{"tb@x.test"}},
			refusal: api.BadData,
		},
		"joining a person whose mailbox is elsewhere": {
			entries: tom + "virtual jane@old.test u17@far.test",
			event:   people.Joining{Address: "una@x.test", List: "jane@old.test"},
			refusal: api.BadData,
		},
		"joining a person with two mailboxes elsewhere": {
			entries: tom + "virtual jane.doe@old.test jd@far.test, me@home.test",
			event:   people.Joining{Address: "una@x.test", List: "jane.doe@old.test"},
			refusal: api.BadData,
		},
		"joining somebody who has left": {
			entries: tom + "virtual uwe@old.test ~vic@x.test",
			event:   people.Joining{Address: "una@x.test", List: "uwe@old.test"},
			refusal: api.BadData,
		},
		"joining somebody on holiday": {
			entries: tom + "virtual una@x.test ~una@x.test, vic@x.test",
			event:   people.Joining{Address: "tom.berg@x.test", List: "una@x.test"},
			refusal: api.BadData,
		},
		"joining a group with a shared mailbox": {
			entries: tom + "users sales@x.test OK; virtual sales@x.test sales@x.test, una",
			event:   people.Joining{Address: "vic@x.test", List: "sales@x.test"},
			edits:   "virtual sales@x.test sales@x.test, una, vic@x.test",
		},
	})
}
