//go:build long

package clustertest

const tier = longTier
