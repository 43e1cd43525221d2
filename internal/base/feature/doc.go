// Package feature lists the changes of stored data and of messages between nodes that the previous release does not
// understand. Code that writes or sends one first compares the cluster's level with the feature's constant.
//
// A new feature gets a constant with the level of the next release: the first such feature raises
// [katakv.MaxFeatureLevel]. Each release raises [katakv.MinFeatureLevel], and deletes the constants up to it.
// docs/formats.md names the commit of each level.
//
// # Concurrency
//
// The package has only constants.
package feature
