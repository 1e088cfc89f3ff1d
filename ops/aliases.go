// Package ops keeps the names that programs written against version 1.1 use. Nothing in this module imports it.
//
// The code lives in the packages below this one:
//
//	api         wire types, errors and warnings
//	client      the API client
//	tables      operations on the replicated tables
//	filewatch   imports a file whenever it changes
//	sourcesync  synchronizes tables from SQL, LDAP, commands and other clusters
//	route       a model of Postfix's address handling
//	adopt       migrates a Postfix instance to raft tables, and back
//	keyring     rotates the cluster secret
//	agent       the long-running process, which wires everything together
//	internal    the service layer with the write path, the servers, and the other background jobs
//
// Deprecated: Use those packages instead.
package ops

import (
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/filewatch"
	"postraft/ops/internal/access/apicert"
	"postraft/ops/internal/autosave"
	"postraft/ops/internal/feature/mirror"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/task"
	"postraft/ops/sourcesync"
)

// Constants that have moved to package api.
const (
	DefaultRunDir = api.DefaultRunDir
	AdminSocket   = api.AdminSocket
	AskedWith     = api.ResetMarkPrefix

	NotFound       = api.NotFound
	NoTable        = api.NoTable
	Exists         = api.Exists
	Usage          = api.Usage
	Refused        = api.Refused
	BadData        = api.BadData
	NoAgent        = api.NoAgent
	Retry          = api.Retry
	Full           = api.Full
	UnknownOutcome = api.UnknownOutcome
	Denied         = api.Denied
	NoToken        = api.NoToken
	Changed        = api.Changed
	Config         = api.Config
	Internal       = api.Internal
)

// Types that have moved to package api.
type (
	Alias            = api.Alias
	BatchChange      = api.BatchChange
	CertificateState = api.CertificateState
	Error            = api.Error
	Importer         = api.Importer
	Kind             = api.Kind
	MirrorState      = api.MirrorState
	SnapshotState    = api.SnapshotState
	SourceState      = api.SourceState
	Status           = api.Status
	TableUse         = api.TableUse
	TableUses        = api.TableUses
	Token            = api.Token
	Value            = api.Value
)

// Types that have moved to other public packages.
type (
	ChangeLimit = client.ChangeLimit
	Client      = client.Client
	FileWatch   = filewatch.Watcher
	RemoteCheck = sourcesync.RemoteCheck
	SourceTable = sourcesync.Table
)

// Types that are now internal to the agent.
type (
	AutoSnapshots   = autosave.Saver
	Certificate     = apicert.Certificate
	Mirror          = mirror.Mirror
	MirrorNode      = mirror.NodeSource
	MirrorSource    = mirror.Source
	Postfix         = mta.Host
	PostfixSettings = mta.Settings
	SnapshotSource  = autosave.Source
	Warnings        = task.Warnings
)
