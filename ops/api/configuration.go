package api

// An AgentConfiguration says where the settings of an agent are, for a command on its host that changes them.
type AgentConfiguration struct {
	File    string   `json:"file"` // absolute path of postraft.cf, which need not exist
	DataDir string   `json:"data_dir"`
	Fixed   []string `json:"fixed"` // settings that the command line or the environment overrides

	// UsedBy names the Postfix instances that depend on the agent: by their configuration directories, or else by the services
	// through which they have made lookups.
	UsedBy []string `json:"used_by,omitempty"`

	// AdoptFile has the settings that "postraft adopt" adds, and need not exist.
	AdoptFile string `json:"adopt_file,omitempty"`

	// HasFallbacks says that the agent supports fallback copies. Every agent sets it, because clients test it.
	HasFallbacks bool `json:"has_fallbacks,omitempty"`

	// HasDeferLookup says that the agent can answer the lookup proxy:raft:postraft.defer.
	HasDeferLookup bool `json:"has_defer_lookup,omitempty"`

	// StaleRecipients is the value of the setting stale_recipients: "defer" or "reject". It is empty if the agent does not report it.
	StaleRecipients string `json:"stale_recipients,omitempty"`

	// UnusableSources says why this agent cannot use its settings for an SQL or LDAP source or a fallback copy, by raft table.
	UnusableSources map[string]string `json:"unusable_sources,omitempty"`

	// Watchers names the nodes of the cluster that watch a file, by its table.
	Watchers map[string][]string `json:"watchers,omitempty"`

	// OtherUsers names the other nodes whose Postfix uses a table, for each table whose file is watched.
	OtherUsers map[string][]string `json:"other_users,omitempty"`
}
