package app

import "strings"

// TokenName returns the name of the token that the command uses, or "" if it uses none. A secret is that name, a dot and a random part.
func (a *App) TokenName() string {
	end := strings.LastIndex(a.token, ".")
	if end < 0 {
		return ""
	}
	return a.token[:end]
}

// SuggestOnRelay is like App.Suggest, for a command that the present token cannot run, so that an operator must run it on a relay.
func SuggestOnRelay(command string, args ...string) Suggestion {
	return Suggestion{program: "postraft", command: command, args: args}
}
