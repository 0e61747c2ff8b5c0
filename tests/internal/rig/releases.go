package rig

// Released is a version that users have.
type Released struct{ Name, Commit string }

// Releases lists all released versions, the oldest first. Add a line for each new one.
// Never change or remove a line.
var Releases = []Released{
	{"first", "64591512c298744bc7eb1028d882bac62a3cdd30"},
	{"0.1.0", "6410a8deadd2c256e631d4c1bc53de6294982907"},
	{"0.2.0", "f42c8d479903fddbcee8d14c4a67f17c5fee125c"},
	{"0.3.0", "edc83e0f37b21b7d59fad49880b1a59e4dbdd569"},
	{"0.4.0", "8b30b1c2b46d27c29d3159598a17303942c0eb90"},
	{"0.5.0", "499d3b08d3eee7de71bb939ea841134c7ed932e4"},
	{"0.6.0", "f25add9de8befdba52d93b97a49b972c7ee2d649"},
	{"0.7.0", "fc32e604b39be4d414b99b630347bf699a67db19"},
}

// Mates are the releases whose nodes can run beside the present ones, the oldest first.
var Mates = Releases[7:]
