import type { NextConfig } from 'next';

const config: NextConfig = {
  turbopack: { root: import.meta.dirname },
  agentRules: false, // writes a file into the project
  experimental: {
    agentUpgrade: false, // asks the network for a newer Next.js during the build
    turbopackFileSystemCacheForBuild: false, // an app this small needs no cache
  },
};

export default config;
