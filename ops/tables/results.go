package tables

// Programs that use package client know the results of package opresult by these names, which are promised to them.

import "postraft/ops/tables/opresult"

type (
	// An ImportResult counts the entries of an import.
	ImportResult = opresult.ImportResult

	// Applied describes what an ApplyDirectory has done, or would do.
	Applied = opresult.Applied

	// An AppliedTable is the effect of one file.
	AppliedTable = opresult.AppliedTable

	// Drift lists the changes of others that an apply or an import reverts.
	Drift = opresult.Drift

	// A Reversal is an entry or a rule that somebody else has changed, so that it differs from the file.
	Reversal = opresult.Reversal

	// A HiddenChange is a change of a file that somebody else's temporary value covers.
	HiddenChange = opresult.HiddenChange

	// A RestoredTable describes the effect of a snapshot on one table.
	RestoredTable = opresult.RestoredTable
)
