package frontend

// With --standby, the front end answers from a copy of the tables while the agent is down. That copy is in the agent's data directory, so
// both programs must be given the same one:
//
//	postraft.cf   data_dir = /srv/postraft
//	master.cf     proxymap unix - - n - 1 postraft_proxymap --standby --data-dir /srv/postraft

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/host/fsutil"
)

// StandbyOptions are the options of a front end that concern the standby.
type StandbyOptions struct {
	IsOn    bool   // --standby
	DataDir string // the last --data-dir, or the default
}

// CutStandbyOptions separates the standby's options from the other words of a command in master.cf.
func CutStandbyOptions(command []string) (options StandbyOptions, rest []string) {
	options.DataDir = DefaultDataDir
	for len(command) > 0 {
		argument, following := cutArgument(command)
		switch {
		case argument == "--standby":
			options.IsOn = true
		case argument == "--data-dir":
			options.DataDir, following = cutArgument(following)
		case strings.HasPrefix(argument, "--data-dir="):
			options.DataDir = strings.TrimPrefix(argument, "--data-dir=")
		default:
			asWritten := command[:len(command)-len(following)]
			rest = append(rest, asWritten...)
		}
		command = following
	}
	return options, rest
}

// cutArgument returns the first argument without its braces, and the words that follow it. An argument such as {/my data} has several words.
func cutArgument(words []string) (argument string, following []string) {
	for end := 1; end <= len(words); end++ {
		argument = strings.Join(words[:end], " ")
		if strings.Count(argument, "{") <= strings.Count(argument, "}") {
			return dict.Unbrace(argument), words[end:]
		}
	}
	return argument, nil
}

// WorkWith reports whether the front end answers from the copy of an agent that has this data directory. An empty dataDir means that the
// directory is not known, so it is not compared.
func (o StandbyOptions) WorkWith(dataDir string) bool {
	if !o.IsOn {
		return false
	}
	return dataDir == "" || filepath.Clean(o.DataDir) == filepath.Clean(dataDir) || fsutil.IsSameFile(o.DataDir, dataDir)
}

// HasStandby reports whether master.cf runs a front end that answers from the standby copy in dataDir.
func HasStandby(master maincf.Master, dataDir string) bool {
	return slices.ContainsFunc(master.Services, func(service maincf.Service) bool {
		options, _ := CutStandbyOptions(service.Arguments)
		return options.WorkWith(dataDir)
	})
}
