//! Tests the public paths of the workspace. The program `simulation` tests the whole hub.
