package api

// Relays describes the Postfix configurations of a cluster.
type Relays struct {
	Groups      []RelayGroup      `json:"groups"`
	Differences []RelayDifference `json:"differences"`

	WithoutPostfix []string          `json:"without_postfix"` // names of nodes
	Unknown        map[string]string `json:"unknown"`         // why the configuration of a node is not known, by its name
}

// A RelayGroup has the Postfix instances whose configurations are equal, apart from the names and addresses of their hosts.
type RelayGroup struct {
	Nodes      []string `json:"nodes"`
	ConfigDirs []string `json:"config_dirs"` // one for each of Nodes
	Version    string   `json:"version"`     // of Postfix
	Tables     []string `json:"tables"`      // the raft tables that it uses
}

// A RelayDifference is a setting that not all groups have in common.
type RelayDifference struct {
	// Parameter is the name of a parameter, NAME/TYPE of a service, NAME/TYPE/PARAMETER of one of its options, or the path of a file.
	Parameter string `json:"parameter"`

	Values []string `json:"values"` // one for each of Relays.Groups; empty if that lacks the setting
}
