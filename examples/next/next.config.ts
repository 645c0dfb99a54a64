import type { NextConfig } from 'next';

const config: NextConfig = {
  turbopack: { root: import.meta.dirname },
  agentRules: false, // otherwise Next.js writes a file into the project
  experimental: {
    agentUpgrade: false, // otherwise the build checks online for a newer Next.js
    turbopackFileSystemCacheForBuild: false, // an app this small needs no cache
  },
};

export default config;
