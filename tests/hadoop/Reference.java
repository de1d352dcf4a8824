// Runs a MiniDFSCluster until the standard input ends. Prints the URL of its WebHDFS.

import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.MiniDFSCluster;

void main() throws IOException {
  MiniDFSCluster cluster = new MiniDFSCluster.Builder(new Configuration()).build();
  IO.println("URL http://127.0.0.1:" + cluster.getNameNode().getHttpAddress().getPort());
  System.in.readAllBytes();
  Runtime.getRuntime().halt(0);
}
