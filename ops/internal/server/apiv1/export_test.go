package apiv1

import "postraft/ops/internal/server/gate"

// The tests of openapi.json are outside the package, because they import the features, which import it.

type (
	RestoreReply    = restoreReply
	PutBody         = putBody
	UndoEntryReply  = undoEntryReply
	UndoChangeReply = undoChangeReply
	CreateTokenBody = createTokenBody
	SettingsBody    = settingsBody
	MembersBody     = membersBody
	Problem         = problem
)

func (e Endpoint) Policy() gate.Policy {
	return e.policy
}
