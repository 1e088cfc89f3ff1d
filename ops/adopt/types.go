package adopt

import (
	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
)

// These types describe a plan. The internal packages document their fields.
type (
	// Options are the choices of the operator.
	Options = plan.Options

	// A State compares a Postfix table with the raft table of its name.
	State = plan.State

	// A Conflict is the difference between a Postfix table and the raft table of its name.
	Conflict = plan.Conflict

	// A GeneratedFile is a file that a plan takes out of main.cf although a program seems to write it.
	GeneratedFile = plan.GeneratedFile
)

// The values of State.
const (
	Unknown   = plan.Unknown
	Absent    = plan.Absent
	Equal     = plan.Equal
	Differs   = plan.Differs
	OtherType = plan.OtherType
)

// The values of Source.Kind.
const (
	SourceText     = load.SourceText
	SourceDatabase = load.SourceDatabase
	SourceServer   = load.SourceServer
)

// These types describe the change of the configuration.
type (
	// Steps are the changes that a plan needs, as shell commands.
	Steps = diff.Steps

	// StepsConfig has what the steps need beside the plan.
	StepsConfig = diff.StepsConfig

	// A FileDiff describes the change of main.cf or master.cf.
	FileDiff = diff.File

	// RelayConfig is the configuration of a Relay.
	RelayConfig = apply.Config

	// An Outcome is the result of Relay.Apply.
	Outcome = apply.Outcome
)
