// Command fleetbench measures a hub. Run it with hack/bench; docs/development/benchmarks.md describes the scenarios.
//
// In the scenarios with agents, the hub is any program that serves KubeFleet's API. It gets a real etcd and
// kube-apiserver, and the harness plays the agents: it reports heartbeats, and answers every Work at once. The push
// scenario needs Windlass, which also simulates the API servers, in a process of their own.
package main
