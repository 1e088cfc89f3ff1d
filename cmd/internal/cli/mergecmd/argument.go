package mergecmd

// The agent knows a migrated file by an absolute path, or by the name of its raft table. People also write it as main.cf does, or relative
// to their directory:
//
//	proxy:raft:virtual          virtual
//	hash:/etc/postfix/virtual   /etc/postfix/virtual
//	./virtual.db                /etc/postfix/virtual.db
//	virtual                     /etc/postfix/virtual in that directory, and elsewhere the raft table virtual

import (
	"context"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/host/fsutil"
)

// resolveArgument returns the name for an argument in api.MergeRequest.Files.
func resolveArgument(ctx context.Context, agent *client.Client, arg string) (string, error) {
	tableType, name, hasType := strings.Cut(dict.TrimProxy(arg), ":")
	switch {
	case hasType && tableType == dict.RaftType:
		return name, nil
	case hasType && adoptedfile.HasSourceText(tableType):
		return filepath.Abs(name)
	case strings.Contains(arg, "/"):
		return filepath.Abs(arg)
	case fsutil.IsMissing(arg):
		return arg, nil
	default:
		return choosePathOrTable(ctx, agent, arg)
	}
}

// choosePathOrTable resolves the name of a file in the working directory. That may be a mere copy, which has the name of its raft table.
func choosePathOrTable(ctx context.Context, agent *client.Client, word string) (string, error) {
	path, err := filepath.Abs(word)
	if err != nil {
		return "", err
	}
	_, err = agent.MergeFiles(ctx, api.MergeRequest{Files: []string{path}})
	if api.HasKind(err, api.Usage) {
		return word, nil
	}
	return path, err
}
