package adopt

// The internal packages define and document these types. This file names the ones that a caller has to write down.

import (
	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
)

// These types describe a plan.
type (
	// Settings are the parameters and services of a Postfix instance.
	Settings = observe.Settings

	// Options are the choices of the operator.
	Options = plan.Options

	// A GeneratedFile is a file that a migration takes out of main.cf although a program seems to write it.
	GeneratedFile = plan.GeneratedFile
)

// The values of Table.State, once a table has been compared with its raft table.
const (
	Absent    = plan.Absent
	Equal     = plan.Equal
	Differs   = plan.Differs
	OtherType = plan.OtherType
)

// SourceText is the Source.Kind of a table that was read from its text file.
const SourceText = load.SourceText

// These types describe how a plan is carried out.
type (
	// RelayConfig is the configuration of a Relay.
	RelayConfig = apply.Config

	// StepsConfig has what the steps need beside the plan.
	StepsConfig = diff.StepsConfig

	// Steps are the changes that a plan needs, as shell commands.
	Steps = diff.Steps

	// An Export brings the original tables of a Revert up to date.
	Export = exporter.Export

	// A Merge is the change that the edit of an original file has made to its raft table. See RelayConfig.OnMerge.
	Merge = importer.Merge

	// An Outcome is the result of Migration.Apply or Revert.Apply.
	Outcome = apply.Outcome
)
