#!/usr/bin/env node
/** The `kvorum-etcd` command. main.ts selects the etcd mode from the program name. */
import './main.js';
